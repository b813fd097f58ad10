// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"keelson.io/keelson/test/harness"
)

const sentAway = "there is no connection available"

// awaitMetric waits for a line among the metrics of a member.
func awaitMetric(t *testing.T, s *harness.Server, line string) {
	t.Helper()
	wantSoon(t, line, func() error {
		if !strings.Contains(mustAnswer(t, s.URL()+"/metrics"), "\n"+line+"\n") {
			return errors.New("the metrics lack it")
		}
		return nil
	})
}

// wantProbes checks the probes of a member. It must be live in any case.
func wantProbes(t *testing.T, s *harness.Server, ready bool) {
	t.Helper()
	for path, want := range map[string]bool{"/livez": true, "/health?serializable=true": true, "/readyz": ready, "/health": ready} {
		response, err := http.Get(s.URL() + path)
		if err != nil {
			t.Fatal(err)
		}
		if err := response.Body.Close(); err != nil || (response.StatusCode == http.StatusOK) != want {
			t.Errorf("%s: %s, %v", path, response.Status, err)
		}
	}
}

// wantDoctor wants an error of doctor.
func wantDoctor(t *testing.T, s *harness.Server, text string) {
	t.Helper()
	said, err := exec.CommandContext(t.Context(), harness.Build(t, harness.Keelsonctl), "doctor", "--endpoints", s.Endpoint()).CombinedOutput()
	if err == nil || !strings.Contains(string(said), text) {
		t.Errorf("doctor does not fail with %q: %v\n%s", text, err, said)
	}
}

func putWithin(t *testing.T, c *clientv3.Client, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	_, err := c.Put(ctx, "k", "v")
	return err
}

func TestOnlyMemberWithHungDisk(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Keelson, harness.Options{})
	repair := harness.DelaySyncs(t, s.PID(), harness.Hung)
	if putWithin(t, s.Client(t), time.Second) == nil {
		t.Fatal("the disk does not hang")
	}
	awaitMetric(t, s, `keelson_member_sick{cause="sync"} 1`)
	wantProbes(t, s, false)
	wantDoctor(t, s, "a sync of its WAL")
	if _, err := pb.NewKVClient(s.Conn(t)).Range(t.Context(), &pb.RangeRequest{Key: []byte("k")}); err != nil {
		t.Errorf("a read: %v", err)
	}
	repair()
	s.WaitReady()
}

func TestOnlyMemberWithCorruptRow(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Keelson, harness.Options{})
	storeSecret(t, s)
	flipSecret(t, s)
	wantDoctor(t, s, "its store is corrupt") // nobody has read the row yet
	awaitMetric(t, s, `keelson_member_sick{cause="corrupt"} 1`)
	awaitSaid(t, s, secretKey)
	wantProbes(t, s, true)
	c := s.Client(t)
	if _, err := c.Get(t.Context(), secretKey); status.Code(err) != codes.DataLoss {
		t.Errorf("the corrupt row: %v", err)
	}
	if _, err := c.Get(t.Context(), "/filler/", clientv3.WithPrefix()); err != nil {
		t.Errorf("the sound rows: %v", err)
	}
}

func TestSlowMembersServe(t *testing.T) {
	t.Parallel()
	members := harness.StartMembers(t, harness.Keelson, 3, harness.Options{}, nil)
	for _, m := range members {
		m.AwaitStorageVersion(t) // the last write of the start
	}
	for _, m := range members {
		repair := harness.DelaySyncs(t, m.PID(), 4*time.Second)
		defer repair()
	}
	for _, m := range members {
		if err := putWithin(t, m.Client(t), serveTimeout); err != nil {
			t.Errorf("%s: %v", m.Name(), err)
		}
	}
	for _, m := range members {
		awaitMetric(t, m, "keelson_member_sick_refusals_total 0")
	}
}

// TestLeaderLosesForwardedWrites drops the large packets on their way to the leader, and writes through one follower.
// The leader keeps its quorum, and none of its own work waits.
func TestLeaderLosesForwardedWrites(t *testing.T) {
	t.Parallel()
	if !harness.Isolated(t) {
		return
	}
	network := harness.NewNetwork(t)
	members := harness.StartMembers(t, harness.Keelson, 3, harness.Options{}, network)
	leader := members[0]
	c := members[1].Client(t)
	giveLeadership(t, members, leader)
	for _, follower := range members[1:] {
		network.CutLarge(t, follower.On(), leader.On())
	}
	wantSoon(t, "a large write", func() error {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := c.Put(ctx, "k", harness.Noise(4000))
		return err
	})
	awaitMetric(t, leader, `keelson_member_sick{cause="replication"} 1`)
	network.Heal(t)
	leader.WaitReady()
}

// TestSickWithoutQuorum checks what a member still does while it sends its clients away, and the flag that turns that
// off.
func TestSickWithoutQuorum(t *testing.T) {
	t.Parallel()
	for _, refuses := range []bool{true, false} {
		t.Run(fmt.Sprint("refuses=", refuses), func(t *testing.T) {
			t.Parallel()
			members := harness.StartMembers(t, harness.Keelson, 3, harness.Options{Args: []string{fmt.Sprint("--refuse-when-sick=", refuses)}}, nil)
			s := members[0]
			c := members[0].Client(t)
			members[1].Kill()
			members[2].Kill()
			awaitMetric(t, s, `keelson_member_sick{cause="no_leader"} 1`)
			wantProbes(t, s, false)
			_, err := pb.NewKVClient(s.Conn(t)).Put(t.Context(), &pb.PutRequest{Key: []byte("k")})
			if (status.Convert(err).Message() == sentAway) != refuses {
				t.Errorf("a put: %v", err)
			}
			if _, err := c.Put(clientv3.WithRequireLeader(t.Context()), "k", ""); !errors.Is(err, rpctypes.ErrNoLeader) {
				t.Errorf("a put that requires a leader: %v", err)
			}
			_, read := c.Get(t.Context(), "k", clientv3.WithSerializable())
			_, list := c.MemberList(t.Context(), clientv3.WithSerializable())
			_, state := c.Status(t.Context(), s.Endpoint())
			if err := errors.Join(read, list, state, readSnapshot(t, c)); err != nil {
				t.Error(err)
			}
			// A client without other endpoints does not give up before a request would time out.
			if err := putWithin(t, c, 6*time.Second); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("etcd's client gives up with %v", err)
			}
			members[1].Run()
			s.WaitReady()
			mustPut(t, pb.NewKVClient(s.Conn(t)), "k", "again")
		})
	}
}

func readSnapshot(t *testing.T, c *clientv3.Client) error {
	snapshot, err := c.SnapshotWithVersion(t.Context())
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, snapshot.Snapshot)
	return errors.Join(err, snapshot.Snapshot.Close())
}

// TestClientsLeaveSickMember checks that the clients of all versions know the refusal.
// The other members are etcds, which give no report of their health.
func TestClientsLeaveSickMember(t *testing.T) {
	t.Parallel()
	harness.Long(t)
	members := harness.StartMixed(t, []harness.Kind{harness.Keelson, harness.Etcd, harness.Etcd}, harness.Options{}, nil)
	sick := members[0]
	giveLeadership(t, members, members[1])
	defer harness.DelaySyncs(t, sick.PID(), harness.Hung)()
	revision := mustPut(t, pb.NewKVClient(members[1].Conn(t)), "k", "")
	awaitSaid(t, sick, `"sends-clients-away":true`)
	refusals := func() string {
		return regexp.MustCompile(`\nkeelson_member_sick_refusals_total \d+`).FindString(mustAnswer(t, sick.URL()+"/metrics"))
	}
	for _, version := range []harness.Binary{harness.Put35, harness.Put36, harness.Put37} {
		before := refusals()
		wantSoon(t, "a put to meet the sick member", func() error {
			said, err := exec.CommandContext(t.Context(), harness.Build(t, version), members.Endpoints()...).Output()
			if revision += 30; err != nil || string(said) != fmt.Sprint(revision) {
				t.Fatalf("%s has written up to revision %q, want %d: %v", version, said, revision, err)
			}
			if refusals() == before {
				return errors.New("it has refused none")
			}
			return nil
		})
	}
}

var busyTime = flag.Duration("busy-time", 0, "duration of each half of TestBusyIsNotSick, which is skipped without it")

// TestBusyIsNotSick writes at full speed beside four busy loops, with the refusals and without.
func TestBusyIsNotSick(t *testing.T) {
	if *busyTime == 0 {
		t.Skip("takes all processors: give -busy-time")
	}
	for range 4 {
		loop := exec.CommandContext(t.Context(), "sh", "-c", "while :; do :; done")
		if err := loop.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = loop.Wait() }) // says that it was killed
	}
	var with, without int64
	t.Run("with", func(t *testing.T) { with = busyFailures(t, "--refuse-when-sick=true") })
	t.Run("without", func(t *testing.T) { without = busyFailures(t, "--refuse-when-sick=false") })
	if with > without {
		t.Errorf("%d requests fail with the refusals, and %d without", with, without)
	}
}

func busyFailures(t *testing.T, flag string) int64 {
	members := harness.StartMembers(t, harness.Keelson, 3, harness.Options{Args: []string{flag, "--quota-backend-bytes=17179869184"}}, nil)
	c := members.Client(t)
	end := time.Now().Add(*busyTime)
	var all, failed, revision atomic.Int64
	count := func(err error) {
		if all.Add(1); err != nil {
			failed.Add(1)
		}
	}
	var callers sync.WaitGroup
	for caller := range 100 {
		callers.Go(func() {
			for n := 0; time.Now().Before(end); n++ {
				ctx, cancel := context.WithTimeout(t.Context(), registerTimeout)
				key := harness.PodKey(100*caller + n%100)
				_, err := c.Put(ctx, key, harness.Similar(strconv.Itoa(n), 10_000))
				count(err)
				got, err := c.Get(ctx, key)
				if count(err); err == nil {
					revision.Store(got.Header.Revision)
				}
				cancel()
			}
		})
	}
	for part := range 9 {
		pause(*busyTime / 10)
		_, err := c.Compact(t.Context(), revision.Load())
		if count(err); part == 4 {
			callers.Go(func() { count(readSnapshot(t, c)) })
		}
	}
	callers.Wait()
	sick := 0
	for _, m := range members {
		sick += strings.Count(m.Log(), "this member is sick")
	}
	t.Logf("%d of %d requests have failed; a member was sick %d times", failed.Load(), all.Load(), sick)
	return failed.Load()
}
