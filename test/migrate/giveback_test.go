// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/membershippb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/test/harness"
)

// keelsonctl runs the operator's tool, which must succeed.
func keelsonctl(ctx context.Context, t *testing.T, args ...string) string {
	t.Helper()
	output, err := exec.CommandContext(ctx, harness.Build(t, harness.Keelsonctl), args...).CombinedOutput()
	if err != nil {
		t.Fatalf("keelsonctl %s: %v\n%s", strings.Join(args, " "), err, output)
	}
	return string(output)
}

// writeOn clears the alarms and writes a key, whose revision must follow the last one.
func writeOn(ctx context.Context, t *testing.T, s *harness.Server, last int64) {
	t.Helper()
	c := rootClient(ctx, t, s)
	if _, err := c.AlarmDisarm(ctx, &clientv3.AlarmMember{}); err != nil {
		t.Fatal(err)
	}
	r, err := c.Put(ctx, "written", "after")
	if err != nil || r.Header.Revision != last+1 {
		t.Fatalf("a write after revision %d: %v, %v", last, r, err)
	}
}

// TestGiveBack starts etcd on the directory of a keelson that used every feature, and keelson on it again.
func TestGiveBack(t *testing.T) {
	t.Parallel()
	for _, to := range []struct {
		kind harness.Kind
		args []string
		end  func(*harness.Server)
	}{
		{harness.Etcd, []string{"--etcd-version=3.7"}, (*harness.Server).Kill},
		{harness.Etcd36, []string{"--etcd-version=3.6"}, (*harness.Server).Stop},
		{harness.Etcd35, []string{"--etcd-version=3.5"}, (*harness.Server).Stop},
	} {
		t.Run(to.kind.String(), func(t *testing.T) {
			t.Parallel()
			ctx := limited(t)
			wal := t.TempDir()
			s := harness.New(t, harness.Keelson, harness.Options{Args: []string{"--bcrypt-cost=4", "--wal-dir=" + wal}})
			s.Restart()
			fill(ctx, t, s)
			want := contentOf(ctx, t, s)
			to.end(s)
			where := []string{"--from=" + s.DataDir(), "--wal-dir=" + wal}
			copied := t.TempDir()
			keelsonctl(ctx, t, slices.Concat([]string{"migrate", "run", "--to=etcd:" + copied}, where, to.args)...)
			keelsonctl(ctx, t, slices.Concat([]string{"migrate", "verify", "--to=etcd:" + copied}, where)...)
			keelsonctl(ctx, t, slices.Concat([]string{"migrate", "undo"}, where, to.args)...)
			s.Become(to.kind).Run()
			wantContent(ctx, t, s, want)
			writeOn(ctx, t, s, want.Revision)
			s.Stop()

			wantCopy(ctx, t, to.kind, s.Name(), copied, want)
		})
	}
}

// TestUndoNeedsVersion omits --etcd-version. Nothing tells which etcd will start, so nothing may be converted.
func TestUndoNeedsVersion(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Keelson, harness.Options{})
	put(t, s, 1, 10)
	s.Stop()
	d := datadir.New(s.DataDir(), "")
	copied := datadir.New(t.TempDir(), "")
	to := "--to=etcd:" + copied.Data
	for _, args := range [][]string{{"undo"}, {"undo", "--dry-run"}, {"run", to}, {"plan", to}} {
		out, code := try(t, slices.Concat([]string{"migrate"}, args, []string{"--from=" + d.Data})...)
		if code != 1 || !strings.Contains(out, "--etcd-version 3.6") {
			t.Errorf("%v: exit code %d\n%s", args, code, out)
		}
	}
	if exists(t, d.Backend()) || exists(t, copied.Backend()) {
		t.Error("a store was written for etcd")
	}
}

// TestUndoWithoutVersion rolls back a store whose cluster version is still that of its etcd. Once the WAL raises that
// version, the store no longer tells which etcd is meant.
func TestUndoWithoutVersion(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Etcd36, harness.Options{})
	put(t, s, 1, 10)
	s.Stop()
	from := "--from=" + s.DataDir()
	keelsonctl(t.Context(), t, "migrate", "run", from)
	keelsonctl(t.Context(), t, "migrate", "undo", from)
	s.Restart()
	put(t, s, 1, 20)
	s.Stop()

	keelsonctl(t.Context(), t, "migrate", "run", from)
	raise := &pb.InternalRaftRequest{ClusterVersionSet: &membershippb.ClusterVersionSetRequest{Ver: "3.7.0"}}
	appendEntry(t, datadir.New(s.DataDir(), ""), raise, nil)
	if out, code := try(t, "migrate", "undo", from); code != 1 || !strings.Contains(out, "--etcd-version is missing") {
		t.Errorf("exit code %d\n%s", code, out)
	}
}

// wantCopy starts a server on the copy of a member's directory.
func wantCopy(ctx context.Context, t *testing.T, kind harness.Kind, name, dir string, want content) {
	t.Helper()
	s := harness.New(t, kind, harness.Options{Name: name, DataDir: dir})
	s.Run()
	want.Members = contentOf(ctx, t, s).Members // it listens elsewhere
	wantContent(ctx, t, s, want)
}

// TestMigrate takes a directory over by the tool, in place and into another directory.
func TestMigrate(t *testing.T) {
	t.Parallel()
	ctx := limited(t)
	s := harness.Start(t, harness.Etcd, harness.Options{Args: []string{"--bcrypt-cost=4"}})
	fill(ctx, t, s)
	want := contentOf(ctx, t, s)
	s.Kill()
	from, copied := "--from="+s.DataDir(), t.TempDir()
	keelsonctl(ctx, t, "migrate", "run", from, "--to="+copied)
	keelsonctl(ctx, t, "migrate", "verify", "--from=etcd:"+s.DataDir(), "--to="+copied)
	for _, command := range []string{"plan", "run", "verify", "finish"} {
		keelsonctl(ctx, t, "migrate", command, from)
	}
	s.Become(harness.Keelson).Run()
	wantContent(ctx, t, s, want)
	s.Stop()
	wantCopy(ctx, t, harness.Keelson, s.Name(), copied, want)
}

// TestGiveBackMembers moves the members of a cluster to etcd one after the other, while the others serve. An earlier
// etcd takes them after a downgrade by etcd's own procedure.
func TestGiveBackMembers(t *testing.T) {
	t.Parallel()
	for _, kind := range []harness.Kind{harness.Etcd, harness.Etcd36} {
		t.Run(kind.String(), func(t *testing.T) {
			t.Parallel()
			ctx := limited(t)
			members := harness.StartMembers(t, harness.Keelson, 3, harness.Options{}, nil)
			undo := []string{"migrate", "undo"}
			if kind == harness.Etcd36 {
				downgrade(ctx, t, members[0]) // which tells the version
			} else {
				undo = append(undo, "--etcd-version=3.7")
			}
			written := 0
			write := func(s *harness.Server) {
				t.Helper()
				if _, err := s.Client(t).Put(ctx, fmt.Sprint("key/", written), s.Name()); err != nil {
					t.Fatal(err)
				}
				written++
			}
			for i, s := range members {
				write(s)
				s.Stop()
				write(members[(i+1)%3])
				keelsonctl(ctx, t, append(undo, "--from="+s.DataDir())...)
				s.Become(kind).Restart()
				write(s)
			}
			wantSameHistory(ctx, t, members)
			r, err := members[0].Client(t).Get(ctx, "key/", clientv3.WithPrefix(), clientv3.WithCountOnly())
			if err != nil || r.Count != int64(written) {
				t.Fatalf("%v, want %d keys: %v", r, written, err)
			}
		})
	}
}

// downgrade waits until the cluster is of version 3.6.
func downgrade(ctx context.Context, t *testing.T, s *harness.Server) {
	t.Helper()
	c := s.Client(t)
	for _, err := c.Downgrade(ctx, clientv3.DowngradeEnable, "3.6"); err != nil; _, err = c.Downgrade(ctx, clientv3.DowngradeEnable, "3.6") {
		pause(ctx, t, err.Error()) // the cluster has no version yet
	}
	for {
		status, err := c.Status(ctx, s.Endpoint())
		if err != nil {
			t.Fatal(err)
		}
		if status.StorageVersion == "3.6.0" {
			return
		}
		pause(ctx, t, "the cluster is of version 3.6")
	}
}

// TestGiveBackKilled kills the command at random moments, and repeats it.
func TestGiveBackKilled(t *testing.T) {
	t.Parallel()
	ctx := limited(t)
	s := harness.Start(t, harness.Keelson, harness.Options{Args: []string{"--bcrypt-cost=4"}})
	fill(ctx, t, s)
	want := contentOf(ctx, t, s)
	s.Stop()
	bin, longest := harness.Build(t, harness.Keelsonctl), 50*time.Millisecond
	for round := 0; ; round++ {
		moment := rand.N(longest)
		killed, stop := context.WithTimeout(ctx, moment)
		output, err := exec.CommandContext(killed, bin, "migrate", "undo", "--from="+s.DataDir(), "--etcd-version=3.7").CombinedOutput()
		stop()
		if err == nil || errors.Is(err, context.DeadlineExceeded) && len(output) > 0 { // the moment came after its end
			t.Logf("round %d finished", round)
			break
		}
		if exit := (*exec.ExitError)(nil); !errors.As(err, &exit) && !errors.Is(err, context.DeadlineExceeded) || len(output) > 0 {
			t.Fatalf("round %d, killed after %v: %v\n%s", round, moment, err, output)
		}
		longest += longest / 10
	}
	s.Become(harness.Etcd).Run()
	wantContent(ctx, t, s, want)
}
