// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/sqldb"
)

// These tests check what "latest" means in a location that has only snapshots, which are those of real stores.

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// testStore is a store whose log is the test.
type testStore struct {
	t     *testing.T
	store *sqlstore.Store
	index uint64
}

func newTestStore(t *testing.T) *testStore {
	t.Helper()
	db := sqldb.Options{Path: filepath.Join(t.TempDir(), "keelson.db"), Clock: clockwork.NewRealClock()}
	store, err := sqlstore.Open(t.Context(), sqlstore.Options{DB: db})
	noError(t, err)
	t.Cleanup(func() { noError(t, store.Close(context.WithoutCancel(t.Context()))) })
	return &testStore{t: t, store: store}
}

func (s *testStore) apply(r *pb.InternalRaftRequest) any {
	s.t.Helper()
	s.index++
	r.Header = &pb.RequestHeader{ID: s.index}
	data, err := proto.Marshal(r)
	noError(s.t, err)
	out, err := s.store.Apply([]sqlstore.Entry{{Index: s.index, Term: 1, Data: data}}, nil)
	noError(s.t, err)
	noError(s.t, out[0].Err)
	return out[0].Response
}

func (s *testStore) put(key, value string) {
	s.apply(&pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte(key), Value: []byte(value)}})
}

// objects writes n objects.
func (s *testStore) objects(n int, value string) *testStore {
	for i := range n {
		s.put(fmt.Sprint("/registry/configmaps/a/", i), value)
	}
	return s
}

// busy writes one key until the store has a revision.
func (s *testStore) busy(revision int64) *testStore {
	for s.store.Revision() < revision {
		s.put("/registry/leases/a/busy", fmt.Sprint(s.index))
	}
	return s
}

func (s *testStore) removeAll() *testStore {
	s.apply(&pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: []byte("/"), RangeEnd: []byte("0")}})
	return s
}

func (s *testStore) compact(revision int64) *testStore {
	s.t.Helper()
	response := s.apply(&pb.InternalRaftRequest{Compaction: &pb.CompactionRequest{Revision: revision, Physical: true}})
	result, ok := response.(*sqlstore.CompactionResult)
	if !ok {
		s.t.Fatalf("the response to a compaction is %T", response)
	}
	select {
	case <-result.Done:
	case <-time.After(time.Minute):
		s.t.Fatal("the compaction does not end")
	}
	return s
}

// testLocation is a directory with snapshots.
type testLocation struct {
	t   *testing.T
	dir string
}

func newTestLocation(t *testing.T) testLocation { return testLocation{t, t.TempDir()} }

func (l testLocation) open() archive.Place {
	l.t.Helper()
	place, err := archive.Location{Dir: l.dir}.Open(l.t.Context(), clockwork.NewRealClock())
	noError(l.t, err)
	return place
}

// save copies a snapshot into the location, because Append would refuse that of another store.
func (l testLocation) save(s *testStore, cluster archive.ID, taken time.Time) *archive.Manifest {
	l.t.Helper()
	snapshot, err := s.store.OpenSnapshot(l.t.Context())
	noError(l.t, err)
	data, err := io.ReadAll(snapshot.Body)
	path := filepath.Join(l.t.TempDir(), "db")
	noError(l.t, errors.Join(err, snapshot.Body.Close(), os.WriteFile(path, data, 0o600)))
	alone := newTestLocation(l.t)
	m, err := archive.Append(l.t.Context(), alone.open(), path, archive.Origin{Time: taken, ClusterID: cluster}, 0)
	noError(l.t, err)
	noError(l.t, os.CopyFS(l.dir, os.DirFS(alone.dir)))
	return m
}

func (l testLocation) dropLineage(m *archive.Manifest) {
	l.t.Helper()
	m.Lineage = nil
	text, err := json.Marshal(m)
	noError(l.t, errors.Join(err, os.WriteFile(filepath.Join(l.dir, m.Name+".json"), text, 0o600)))
}

// readAt is the time at which the tests read a location.
var readAt = minute(1000)

// latest returns the name of the snapshot that a command reads for LOCATION/latest, and the warnings that it prints.
func (l testLocation) latest() (name string, warnings []string, err error) {
	l.t.Helper()
	c, err := Read(l.t.Context(), l.open(), readAt)
	noError(l.t, err)
	line, err := c.Latest(0)
	if err != nil {
		return "", nil, err
	}
	return c.NewestOf(line).Name, c.LatestWarnings(line), nil
}

func (l testLocation) wantLatest(want *archive.Manifest) {
	l.t.Helper()
	if got, _, err := l.latest(); err != nil || got != want.Name {
		l.t.Errorf("the latest is %q, want %s: %v", got, want.Name, err)
	}
}

// wantRefusal checks that "latest" is refused, and that the error offers each of the snapshots.
func (l testLocation) wantRefusal(offers ...*archive.Manifest) {
	l.t.Helper()
	got, _, err := l.latest()
	if !errors.Is(err, ErrAmbiguous) {
		l.t.Fatalf("the latest is %q, want a refusal: %v", got, err)
	}
	for _, m := range offers {
		if !strings.Contains(err.Error(), m.Name) {
			l.t.Errorf("%s is not offered: %v", m.Name, err)
		}
	}
}

// Two nodes save in the same second, and the one that began first ends last.
func TestLatestOfOneSecond(t *testing.T) {
	l := newTestLocation(t)
	want := l.save(newTestStore(t).objects(4, "old"), 1, minute(100).Add(300*time.Millisecond))
	l.save(newTestStore(t).objects(3, "old"), 1, minute(100))
	l.wantLatest(want)
}

func TestLatestAfterAStoreBeganAnew(t *testing.T) {
	good := newTestStore(t).objects(40, "old")
	for name, test := range map[string]struct {
		cluster archive.ID
		write   func(s *testStore)
	}{
		"empty":                         {1, func(*testStore) {}},
		"empty, with another id":        {2, func(*testStore) {}},
		"behind":                        {1, func(s *testStore) { s.objects(2, "old") }},
		"caught up":                     {1, func(s *testStore) { s.busy(100) }},
		"caught up and compacted":       {1, func(s *testStore) { s.busy(100).compact(100) }},
		"caught up and empty":           {1, func(s *testStore) { s.busy(100).removeAll() }},
		"the same keys":                 {1, func(s *testStore) { s.objects(50, "new") }},
		"the same first writes":         {1, func(s *testStore) { s.objects(20, "old").busy(100) }},
		"one same write, and compacted": {1, func(s *testStore) { s.objects(1, "old").objects(50, "new").compact(50) }},
		"another cluster":               {2, func(s *testStore) { s.busy(100).compact(100) }},
		"a twin with another id":        {2, func(s *testStore) { s.objects(50, "old") }},
		"everything was deleted":        {1, func(s *testStore) { s.objects(40, "old").removeAll() }},
	} {
		t.Run(name, func(t *testing.T) {
			l := newTestLocation(t)
			first := l.save(good, 1, minute(100))
			l.wantLatest(first)
			other := newTestStore(t)
			test.write(other)
			l.wantRefusal(first, l.save(other, test.cluster, minute(200)))
		})
	}
}

// keelsonctl restores an older snapshot under a new cluster id, and etcdutl under the old one.
func TestLatestAfterARestore(t *testing.T) {
	old := newTestStore(t).objects(40, "old").objects(3, "lost").compact(44)
	restored := newTestStore(t).objects(40, "old").busy(100).compact(100)
	for _, cluster := range []archive.ID{1, 2} {
		l := newTestLocation(t)
		l.save(old, 1, minute(100))
		l.wantLatest(l.save(restored, cluster, minute(200)))
	}
}

func TestLatestAfterAManifestWithoutLineage(t *testing.T) {
	l := newTestLocation(t)
	s := newTestStore(t).objects(40, "old")
	l.dropLineage(l.save(s, 1, minute(100)))
	l.wantLatest(l.save(s.busy(50), 1, minute(200)))
}

// Only a manifest with a lineage proves that a cluster was restored from the old one.
func TestLatestAfterARestoreBesideManifestsWithoutLineage(t *testing.T) {
	l := newTestLocation(t)
	old := newTestStore(t).objects(40, "old")
	first := l.save(old, 1, minute(100))
	l.dropLineage(first)
	restored := l.save(newTestStore(t).objects(40, "old").busy(100).compact(100), 2, minute(300))
	l.wantRefusal(first, restored)
	l.save(old, 1, minute(200))
	l.wantLatest(restored)
}

func TestLatestWithWrongClocks(t *testing.T) {
	type snapshot struct {
		after    time.Duration // readAt
		cluster  archive.ID
		revision int64
	}
	const year = 365 * 24 * time.Hour
	const refused = -1
	for name, test := range map[string]struct {
		snapshots []snapshot // the oldest first
		want      int
	}{
		"one of a clock that was years ahead":         {[]snapshot{{-2 * time.Hour, 1, 20}, {-time.Hour, 1, 30}, {10 * year, 1, 10}}, 1},
		"the newest, of a clock that is a bit ahead":  {[]snapshot{{-time.Hour, 1, 20}, {time.Second, 1, 30}}, 1},
		"all, because this machine's clock is behind": {[]snapshot{{time.Hour, 1, 20}, {2 * time.Hour, 1, 30}, {10 * year, 1, 10}}, 1},
		"one of another cluster":                      {[]snapshot{{-time.Hour, 1, 20}, {10 * year, 2, 30}}, refused},
		"none, after a store went back":               {[]snapshot{{-2 * time.Hour, 1, 20}, {-time.Hour, 1, 10}}, refused},
	} {
		t.Run("from the future: "+name, func(t *testing.T) {
			l := newTestLocation(t)
			var saved []*archive.Manifest
			for _, s := range test.snapshots {
				saved = append(saved, l.save(newTestStore(t).busy(s.revision), s.cluster, readAt.Add(s.after)))
			}
			if test.want == refused {
				l.wantRefusal(saved...)
			} else {
				l.wantLatest(saved[test.want])
			}
		})
	}
}

// The newest of three snapshots of one second has lost its manifest, or its data.
func TestWarningOfANewerHalf(t *testing.T) {
	s := newTestStore(t).objects(3, "old")
	for _, lost := range []string{".json", ".db.zst"} {
		l := newTestLocation(t)
		l.save(s, 1, minute(100))
		want := l.save(s, 1, minute(100).Add(time.Millisecond))
		half := l.save(s, 1, minute(100).Add(2*time.Millisecond))
		noError(t, os.Remove(filepath.Join(l.dir, half.Name+lost)))
		got, warnings, err := l.latest()
		if err != nil || got != want.Name || len(warnings) != 1 || !strings.Contains(warnings[0], half.Name) {
			t.Errorf("without %s%s, the latest is %q, with the warnings %q: %v", half.Name, lost, got, warnings, err)
		}
	}
}

// Two clusters save in one second, and the one with the lower id saves last.
func TestNewerHalfOfAnotherCluster(t *testing.T) {
	s := newTestStore(t).objects(3, "old")
	for after, want := range map[time.Duration]int{time.Millisecond: 1, -time.Millisecond: 0} {
		l := newTestLocation(t)
		taken := minute(100).Add(time.Second / 2)
		l.save(s, 5, taken)
		half := l.save(s, archive.ID(5-after.Milliseconds()), taken.Add(after))
		noError(t, os.Remove(filepath.Join(l.dir, half.Name+".json")))
		if _, warnings, err := l.latest(); err != nil || len(warnings) != want {
			t.Errorf("%s later: got the warnings %q, want %d: %v", after, warnings, want, err)
		}
	}
}

// The manifest shows which writes an older snapshot lacks.
func TestLatestAfterTheDataOfLaterWritesIsLost(t *testing.T) {
	l := newTestLocation(t)
	s := newTestStore(t).objects(3, "old")
	older := l.save(s, 1, minute(100))
	lost := l.save(s.busy(50), 1, minute(200))
	noError(t, os.Remove(filepath.Join(l.dir, lost.Name+".db.zst")))
	if _, _, err := l.latest(); !errors.Is(err, ErrNotCovered) || !strings.Contains(err.Error(), older.Name) {
		t.Errorf("got %v, want a refusal that offers %s", err, older.Name)
	}
	l.wantLatest(l.save(s, 1, minute(300)))
}

// Somebody has moved the data of a snapshot to another disk, and left a link.
func TestLatestBehindALink(t *testing.T) {
	l := newTestLocation(t)
	want := l.save(newTestStore(t).objects(3, "old"), 1, minute(100))
	path := filepath.Join(l.dir, want.Name+".db.zst")
	moved := filepath.Join(t.TempDir(), "moved")
	noError(t, errors.Join(os.Rename(path, moved), os.Symlink(moved, path)))
	l.wantLatest(want)
}
