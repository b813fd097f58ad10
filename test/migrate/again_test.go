// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/test/harness"
)

// TestEtcdAgain goes from etcd to keelson, back, and to keelson again. By then the log does not reach back to the store
// that keelson had, and the second takeover replaces it.
func TestEtcdAgain(t *testing.T) {
	t.Parallel()
	snapshots := "--snapshot-count=10"
	s := harness.Start(t, harness.Etcd, harness.Options{Name: "m1", Args: []string{snapshots}})
	put(t, s, 3, 10)
	s.Stop()
	// After a snapshot of keelson's, etcd would need "migrate undo".
	s.Become(harness.Keelson).ReplaceArgs().Restart()
	put(t, s, 3, 20)
	s.Stop()
	s.Become(harness.Etcd).ReplaceArgs(snapshots).Restart()
	put(t, s, 70, 1<<20) // which takes more than one segment
	s.Stop()
	dropFirstSegment(t, datadir.New(s.DataDir(), ""))
	s.Become(harness.Keelson).Restart()
	got, err := s.Client(t).Get(t.Context(), "size-", clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil || got.Count != 76 {
		t.Errorf("%v keys, %v", got, err)
	}
}

// TestBackAndForth goes from etcd to keelson, to etcd by several ways, and to keelson again, which must have what the
// etcd had, and none of its own older history of objects.
func TestBackAndForth(t *testing.T) {
	t.Parallel()
	undo := func(t *testing.T, d datadir.Dir) {
		keelsonctl(t.Context(), t, "migrate", "undo", "--from="+d.Data, "--etcd-version=3.7")
	}
	for name, test := range map[string]struct {
		back, again func(t *testing.T, d datadir.Dir)
	}{
		"undo": {back: undo},
		"finish and undo": {back: func(t *testing.T, d datadir.Dir) {
			keelsonctl(t.Context(), t, "migrate", "finish", "--from="+d.Data)
			undo(t, d)
		}},
		"undo, and keelson's old store put back": {back: undo, again: func(t *testing.T, d datadir.Dir) {
			if err := os.Rename(d.KeptStore(), d.Store()); err != nil {
				t.Fatal(err)
			}
		}},
		"by hand":             {},
		"a restored snapshot": {back: restoreByHand},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := harness.Start(t, harness.Etcd, harness.Options{Name: "m1"})
			d := datadir.New(s.DataDir(), "")
			put(t, s, 30, 10)
			s.Stop()
			s.Become(harness.Keelson).Restart()
			put(t, s, 30, 20)
			deleteObject(t, s)
			s.Stop()
			if test.back != nil {
				test.back(t, d)
			}
			s.Become(harness.Etcd).Restart()
			// More entries than keelson's store has. Those of the restored snapshot have the same term.
			put(t, s, 70, 30)
			compact(t, s, 70) // after the newest one of keelson
			want := historyOf(t, s)
			s.Stop()
			if test.again != nil {
				test.again(t, d)
			}
			s.Become(harness.Keelson).Restart()
			if got := historyOf(t, s); got != want {
				t.Errorf("keelson has %+v, and etcd had %+v", got, want)
			}
			if out := changes(t, s); !strings.HasSuffix(out, "earlier writes are not known\nno writes\n") {
				t.Errorf("keelson has objects from before the etcd:\n%s", out)
			}
		})
	}
}

// deleteObject leaves an object that only the history of objects has.
func deleteObject(t *testing.T, s *harness.Server) {
	t.Helper()
	const key = "/registry/configmaps/shop/old"
	_, err := s.Client(t).Put(t.Context(), key, `{"apiVersion": "v1", "kind": "ConfigMap"}`)
	if err != nil {
		t.Fatal(err)
	}
	deleted, err := s.Client(t).Delete(t.Context(), key)
	if err != nil {
		t.Fatal(err)
	}
	compact(t, s, deleted.Header.Revision)
	if out := changes(t, s); !strings.Contains(out, "configmaps/old") {
		t.Fatalf("keelson has not kept the object:\n%s", out)
	}
}

func compact(t *testing.T, s *harness.Server, revision int64) {
	t.Helper()
	if _, err := s.Client(t).Compact(t.Context(), revision, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
}

// changes returns the list of all writes to objects.
func changes(t *testing.T, s *harness.Server) string {
	t.Helper()
	return keelsonctl(t.Context(), t, "changes", "-A", "--endpoints="+s.Endpoint())
}

// historyOf returns the newest revision of a server, and the hash of its history.
func historyOf(t *testing.T, s *harness.Server) [2]int64 {
	t.Helper()
	hash, err := s.Client(t).HashKV(t.Context(), s.Endpoint(), 0)
	if err != nil {
		t.Fatal(err)
	}
	return [2]int64{hash.HashRevision, int64(hash.Hash)}
}

// restoreByHand puts the files of a new cluster into a member's directory. Those of keelson stay.
func restoreByHand(t *testing.T, d datadir.Dir) {
	t.Helper()
	other := harness.Start(t, harness.Etcd, harness.Options{Name: "m1"})
	put(t, other, 5, 10)
	other.Stop()
	from := datadir.New(other.DataDir(), "")
	err := errors.Join(os.RemoveAll(d.WAL), os.CopyFS(d.WAL, os.DirFS(from.WAL)), os.Rename(from.Backend(), d.Backend()))
	if err != nil {
		t.Fatal(err)
	}
}

// dropFirstSegment removes the oldest file of a log, as etcd does after a while.
func dropFirstSegment(t *testing.T, d datadir.Dir) {
	t.Helper()
	segments, err := filepath.Glob(filepath.Join(d.WAL, "*.wal"))
	if err != nil || len(segments) < 2 {
		t.Fatalf("segments %v, %v", segments, err)
	}
	if err := os.Remove(segments[0]); err != nil {
		t.Fatal(err)
	}
}
