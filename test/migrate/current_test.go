// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/membershippb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/test/harness"
)

// try runs the operator's tool, and returns its output and its exit code.
func try(t *testing.T, args ...string) (string, int) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), harness.Build(t, harness.Keelsonctl), args...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

// copyOver copies the content of a directory over that of another.
func copyOver(t *testing.T, from, to string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), "cp", "-a", from+"/.", to).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// rollBack lets keelson take some writes, copies etcd's backup over the directory, and lets etcd take others. Both
// servers use the same indexes and terms. It returns etcd's history, and its store from before these writes.
func rollBack(t *testing.T, keelsons, etcds int) (s *harness.Server, want [2]int64, backup datadir.Dir) {
	t.Helper()
	s = harness.Start(t, harness.Etcd, harness.Options{Name: "m1"})
	put(t, s, 1, 10)
	s.Stop()
	backup = datadir.New(t.TempDir(), "")
	copyOver(t, s.DataDir(), backup.Data)
	s.Become(harness.Keelson).Restart()
	put(t, s, keelsons, 20)
	s.Stop()
	copyOver(t, backup.Data, s.DataDir())
	s.Become(harness.Etcd).Restart()
	put(t, s, etcds, 30)
	want = historyOf(t, s)
	s.Stop()
	return s, want, backup
}

// TestAbandonedStore has a store of keelson whose index and term the log has, too, for another entry.
func TestAbandonedStore(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		etcds  int
		killed bool // etcd's store lacks its writes
	}{"as many writes": {etcds: 3}, "more writes": {etcds: 6}, "writes that only the log has": {etcds: 6, killed: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, want, backup := rollBack(t, 3, test.etcds)
			d := datadir.New(s.DataDir(), "")
			if test.killed {
				copyFile(t, backup.Backend(), d.Backend())
			}
			if out, code := try(t, "migrate", "finish", "--from", d.Data); code == 0 || !exists(t, d.Backend()) {
				t.Fatalf("finish: exit code %d\n%s", code, out)
			}
			if out, _ := try(t, "sql", "SELECT key FROM live", "--data-dir", d.Data); strings.Contains(out, "size-20") || !strings.Contains(out, "size-30/2") {
				t.Errorf("a reader finds\n%s", out)
			}
			if out, code := try(t, "snapshot", "status", d.Store()); code == 0 || !strings.Contains(out, d.Backend()) {
				t.Errorf("the old store as a snapshot: exit code %d\n%s", code, out)
			}
			s.Become(harness.Keelson).Restart()
			if got := historyOf(t, s); got != want {
				t.Errorf("keelson has %v, and etcd had %v", got, want)
			}
			if test.etcds == 3 && !exists(t, d.KeptStore()) {
				t.Error("the abandoned writes were not kept")
			}
		})
	}
}

// TestStoreBeyondLog has a store of keelson that ends after the log. A forgotten --wal-dir looks the same, so the
// operator must decide.
func TestStoreBeyondLog(t *testing.T) {
	t.Parallel()
	s, want, _ := rollBack(t, 20, 1)
	d := datadir.New(s.DataDir(), "")
	before := filesOf(t, d.Data)
	advice := "move " + d.Store() + " away"
	for _, command := range []string{"plan", "run", "verify", "finish", "undo"} {
		if out, code := try(t, "migrate", command, "--from", d.Data); code == 0 || !strings.Contains(out, advice) {
			t.Errorf("%s: exit code %d\n%s", command, code, out)
		}
	}
	s.Become(harness.Keelson).Run()
	wantEnd(t, s, advice)
	if diff := cmp.Diff(before, filesOf(t, d.Data)); diff != "" {
		t.Errorf("files have changed: (-before +after)\n%s", diff)
	}
	if err := os.Remove(d.Store()); err != nil {
		t.Fatal(err)
	}
	s.Restart()
	if got := historyOf(t, s); got != want {
		t.Errorf("keelson has %v, and etcd had %v", got, want)
	}
}

// appendEntry adds an entry to the log of a stopped member. change may alter the index and the term, which are those of
// the next entry. The log does not say that the entry is committed.
func appendEntry(t *testing.T, d datadir.Dir, r *pb.InternalRaftRequest, change func(e *raftpb.Entry)) {
	t.Helper()
	m, err := d.Inspect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	data, err := proto.Marshal(r)
	if err != nil {
		t.Fatal(err)
	}
	log := disk.New(disk.Options{WALDir: d.WAL, SnapDir: d.Snap()})
	found, err := log.Open(m.Identity, m.State.AppliedIndex)
	if err != nil {
		t.Fatal(err)
	}
	state := found.HardState
	e := &raftpb.Entry{Index: new(m.LastIndex + 1), Term: new(state.GetTerm()), Type: raftpb.EntryNormal.Enum(), Data: data}
	if change != nil {
		change(e)
	}
	state.Term = e.Term
	if err := errors.Join(log.Save(state, []*raftpb.Entry{e}), log.Close()); err != nil {
		t.Fatal(err)
	}
}

// TestOnlyStoreAbandoned has no store of an etcd beside a store that the log contradicts.
func TestOnlyStoreAbandoned(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Keelson, harness.Options{})
	put(t, s, 1, 10)
	s.Stop()
	appendEntry(t, datadir.New(s.DataDir(), ""), new(pb.InternalRaftRequest), func(e *raftpb.Entry) { *e.Index--; *e.Term++ })
	const cause = "the write-ahead log and the store contain different entries"
	for _, command := range []string{"plan", "run", "undo"} {
		if out, code := try(t, "migrate", command, "--from", s.DataDir()); code == 0 || !strings.Contains(out, cause) {
			t.Errorf("%s: exit code %d\n%s", command, code, out)
		}
	}
	s.Run()
	wantEnd(t, s, cause)
}

// TestUndoAfterEarlyEnd has a log that raises the cluster's version after the last entry of each store.
func TestUndoAfterEarlyEnd(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Keelson, harness.Options{})
	put(t, s, 1, 10)
	s.Stop()
	d := datadir.New(s.DataDir(), "")
	undo := []string{"migrate", "undo", "--from", d.Data, "--etcd-version", "3.6"}
	keelsonctl(t.Context(), t, undo...)
	appendEntry(t, d, &pb.InternalRaftRequest{ClusterVersionSet: &membershippb.ClusterVersionSetRequest{Ver: "3.7.0"}}, nil)
	for _, stores := range []string{"etcd's store", "both stores"} {
		for _, args := range [][]string{undo, append(undo, "--dry-run")} {
			if out, code := try(t, args...); code == 0 || !strings.Contains(out, "sets the cluster version to 3.7.0") {
				t.Errorf("%s, %v: exit code %d\n%s", stores, args, code, out)
			}
		}
		keelsonctl(t.Context(), t, "migrate", "run", "--from", d.Data)
	}
	s.Restart() // as the error advises
	put(t, s, 1, 20)
	s.Stop()
	keelsonctl(t.Context(), t, undo...)
	s.Become(harness.Etcd36).Restart()
	put(t, s, 1, 30)
}
