// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/harness"
)

var (
	healRounds = flag.Int("heal-rounds", 2, "how often a member of TestHealing loses its data")
	healMiB    = flag.Int("heal-mib", 2, "size of the store in TestHealing")
)

// losses are the ways in which a member that does not run loses its data. A member that was killed in its join may lack
// any file.
var losses = []struct {
	name   string
	strike func(*testing.T, *harness.Server)
}{
	{"lost its directory", func(t *testing.T, s *harness.Server) {
		if err := os.RemoveAll(s.DataDir()); err != nil {
			t.Fatal(err)
		}
	}},
	{"has a damaged log", func(t *testing.T, s *harness.Server) {
		segments, err := filepath.Glob(filepath.Join(walDir(s), "*.wal"))
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range segments {
			scribble(t, path, 24) // in the first records, which no crash tears
		}
	}},
	{"has a damaged store", func(t *testing.T, s *harness.Server) {
		if err := os.RemoveAll(databasePath(s) + "-wal"); err != nil { // it may have the first page, too
			t.Fatal(err)
		}
		scribble(t, databasePath(s), 100) // the schema, after SQLite's header
	}},
}

// scribble overwrites some bytes of a file, if there is one.
func scribble(t *testing.T, path string, offset int) {
	t.Helper()
	junk := bytes.Repeat([]byte{0xa5}, 16)
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	if err == nil && info.Size() < int64(offset+len(junk)) {
		return
	}
	overwrite(t, path, offset, junk)
}

// TestHealing takes the data of one of three busy members with TLS and authentication, in every second round once more
// in the middle of its join. The member is only started again, with the flags of its first start.
func TestHealing(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	random := newRandom(t, "-heal-rounds %d -heal-mib %d", *healRounds, *healMiB)
	members := startHealing(t)
	var clients []*clientv3.Client
	for _, m := range members {
		clients = append(clients, m.Client(t))
	}
	var times []time.Duration
	joining := 2 * time.Second // how long a join takes, as far as it is known
	for round := range *healRounds {
		load := startLoad(t, clients)
		i := random.IntN(len(members))
		lost := members[i]
		through := clients[(i+1)%len(members)]
		old := voterAt(t, through, lost, 0)
		pause(time.Duration(random.Int64N(int64(time.Second))))
		story := strikeAtRandom(t, random, lost)
		if round%2 == 1 {
			// The square favours the first moments of a join, in which most happens.
			share := random.Float64()
			wait := time.Duration(share * share * float64(joining))
			pause(wait)
			story += fmt.Sprintf(", and %v later it %s", wait.Round(time.Millisecond), strikeAtRandom(t, random, lost))
		}
		start := time.Now()
		t.Logf("round %d: %s %s", round, lost.Name(), story)
		lost.WaitReady()
		voterAt(t, through, lost, old)
		voterAt(t, clients[i], lost, old) // it applies its promotion a moment after the others
		took := time.Since(start)
		times = append(times, took)
		joining = max(joining, took)
		t.Logf("round %d: three voters after %v", round, took.Round(time.Millisecond))
		load.stop(t)
		ctx, cancel := context.WithTimeout(t.Context(), healTimeout)
		wantSameHash(ctx, t, members)
		forgetLoad(ctx, t, through)
		cancel()
		if t.Failed() {
			return
		}
	}
	if slices.Sort(times); len(times) > 0 {
		t.Logf("%d rounds with %d MiB: median %v, longest %v", len(times), *healMiB, times[len(times)/2], times[len(times)-1])
	}
}

// startHealing starts three members with --auto-join, fills their store, and turns authentication on. Clients are root
// by their certificate.
func startHealing(t *testing.T) harness.Members {
	t.Helper()
	ca := harness.NewAuthority(t, "clients")
	peers := harness.NewAuthority(t, "members")
	server := ca.Issue(harness.Leaf{CN: "server", Hosts: []string{"127.0.0.1"}})
	peer := peers.Issue(harness.Leaf{CN: "member", Hosts: []string{"127.0.0.1"}})
	members := harness.StartMembers(t, harness.Keelson, 3, harness.Options{
		PeerScheme: "https", TLS: ca.Client(ca.Issue(harness.Leaf{CN: "root"})),
		Args: []string{
			"--auto-join",
			"--peer-cert-file=" + peer.CertFile, "--peer-key-file=" + peer.KeyFile, "--peer-trusted-ca-file=" + peers.File(), "--peer-client-cert-auth",
			"--cert-file=" + server.CertFile, "--key-file=" + server.KeyFile, "--trusted-ca-file=" + ca.File(), "--client-cert-auth",
		},
	}, nil)
	ctx := t.Context()
	c := members[0].Client(t)
	const perMiB = 16
	for i := range *healMiB * perMiB {
		if _, err := c.Put(ctx, fmt.Sprint("ballast/", i), harness.Noise(1<<20/perMiB)); err != nil {
			t.Fatal(err)
		}
	}
	_, err := c.UserAddWithOptions(ctx, "root", "", &clientv3.UserAddOptions{NoPassword: true})
	if err == nil {
		_, err = c.UserGrantRole(ctx, "root", "root")
	}
	if err == nil {
		_, err = c.AuthEnable(ctx)
	}
	if err != nil {
		t.Fatal(err)
	}
	return members
}

// strikeAtRandom kills a member, takes its data in some way, and starts it. It returns the way.
func strikeAtRandom(t *testing.T, random *rand.Rand, s *harness.Server) string {
	t.Helper()
	loss := losses[random.IntN(len(losses))]
	s.Kill()
	loss.strike(t, s)
	s.Run()
	return loss.name
}

// voterAt waits until the cluster has three voters and no other member, and the id of s is not the old one. It returns
// this id.
func voterAt(t *testing.T, through *clientv3.Client, s *harness.Server, old uint64) uint64 {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), healTimeout)
	defer cancel()
	var last []*pb.Member
	for {
		list, err := through.MemberList(ctx)
		if err == nil {
			last = list.Members
			i := slices.IndexFunc(last, func(m *pb.Member) bool { return m.Name == s.Name() && m.ID != old })
			if i >= 0 && len(last) == 3 && !slices.ContainsFunc(last, (*pb.Member).GetIsLearner) {
				return last[i].ID
			}
		}
		select {
		case <-s.Exited():
			t.Fatalf("%s has ended; the members are %v", s.Name(), last)
		case <-ctx.Done():
			t.Fatalf("%s is not one of three voters: %v; the members are %v", s.Name(), err, last)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// forgetLoad deletes the keys of a round. They would hide lost writes of the next one, and let the store grow.
func forgetLoad(ctx context.Context, t *testing.T, c *clientv3.Client) {
	t.Helper()
	deleted, err := c.Delete(ctx, "load/", clientv3.WithPrefix())
	if err == nil {
		_, err = c.Compact(ctx, deleted.Header.Revision)
	}
	if err != nil {
		t.Fatal(err)
	}
}
