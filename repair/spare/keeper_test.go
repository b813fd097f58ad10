// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package spare

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/schedule"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/sqldb"
)

// fixture is a Keeper whose steps and clock are the test's. Its segments are empty, because only their names count.
type fixture struct {
	*Keeper
	t        *testing.T
	clock    *clockwork.FakeClock
	dir      datadir.Dir
	free     uint64
	index    uint64
	segments int
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, clock: clockwork.NewFakeClock(), dir: datadir.New(t.TempDir(), ""), free: 1 << 40, index: 1}
	f.must(os.MkdirAll(f.dir.Snap(), 0o700))
	f.must(os.Mkdir(f.dir.WAL, 0o700))
	f.must(sqldb.Build(t.Context(), sqldb.Options{Path: f.dir.Store(), Clock: clockwork.NewRealClock()}, func(b *sqldb.Builder) error {
		b.Batch.AppliedIndex = 1
		b.Batch.Members = []sqldb.MemberChange{{Member: sqldb.Member{ID: 1, JSON: []byte(`{"id":1}`)}}}
		return nil
	}))
	f.start()
	t.Cleanup(f.stop)
	f.purge()
	f.after(0, 1, 0)
	return f
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) start() {
	store, err := sqlstore.Open(f.t.Context(), sqlstore.Options{DB: sqldb.Options{Path: f.dir.Store(), Clock: clockwork.NewRealClock()}})
	f.must(err)
	f.Keeper = New(Options{Dir: f.dir, MaxStoreBytes: 1 << 30, LastIndex: f.index, LastTerm: 2, Options: schedule.Options{
		Clock: f.clock, Logger: zap.NewNop(), Origin: archive.Origin{ClusterID: 7, MemberID: 1}, Store: store, ReserveBytes: 1 << 20,
		FreeBytes: func() (uint64, error) { return f.free, nil }, CatchUp: func(context.Context) error { return nil },
	}})
}

func (f *fixture) stop() { _ = f.Store.Close(context.Background()) }

func (f *fixture) glob(pattern string) []string {
	paths, _ := filepath.Glob(filepath.Join(f.dir.Data, "member", pattern))
	return paths
}

// purge purges the only segment, and begins the next one with a put.
func (f *fixture) purge() {
	for _, path := range f.glob("wal/*.wal") {
		f.must(os.Rename(path, filepath.Join(f.dir.WAL, "purged-"+filepath.Base(path)[:33]+".spare")))
	}
	f.index++
	f.segments++
	f.must(os.WriteFile(filepath.Join(f.dir.WAL, fmt.Sprintf("%016x-%016x.wal", f.segments, f.index)), nil, 0o600))
	data, err := proto.Marshal(&pb.InternalRaftRequest{Header: &pb.RequestHeader{ID: f.index}, Put: &pb.PutRequest{Key: []byte("k"), Value: []byte("precious")}})
	f.must(err)
	_, err = f.Store.Apply([]sqlstore.Entry{{Index: f.index, Term: 2, Data: data}}, nil)
	f.must(err)
}

// after lets some time pass, and wants numbers of snapshots and purged segments. It returns the snapshots.
func (f *fixture) after(d time.Duration, snapshots, purged int) []string {
	f.t.Helper()
	f.clock.Advance(d)
	for range 3 {
		f.must(f.step(f.t.Context()))
		f.MakeRoom()
	}
	have := f.glob("spare/*.zst")
	if kept := f.glob("wal/*.spare"); len(have) != snapshots || len(kept) != purged {
		f.t.Fatalf("%d snapshots and %d purged segments, want %d and %d", len(have), len(kept), snapshots, purged)
	}
	return have
}

func TestOlderOneWaits(t *testing.T) {
	f := newFixture(t)
	f.purge()
	both := f.after(time.Hour, 2, 1)
	f.after(settleTime-time.Second, 2, 1)
	f.stop()
	f.start() // the clock of a machine that was off proves nothing
	f.after(time.Hour, 2, 1)
	if left := f.after(settleTime, 1, 0); left[0] != both[1] {
		t.Errorf("%s is left of %s", left, both)
	}
}

func TestCorruptOneReplacesNone(t *testing.T) {
	f := newFixture(t)
	f.purge()
	both := f.after(time.Hour, 2, 1)
	f.must(os.Truncate(both[1], 10))
	if next := f.after(settleTime, 2, 1); next[0] != both[0] || next[1] == both[1] {
		t.Errorf("%s follow %s", next, both)
	}
}

func TestRenewal(t *testing.T) {
	for _, jump := range []time.Duration{renewAge, 30 * MaxAge, -30 * MaxAge} {
		f := newFixture(t)
		old := f.after(0, 1, 0)
		f.after(jump, 2, 0)
		if slices.Equal(old, f.after(settleTime, 1, 0)) {
			t.Errorf("after %s, the old snapshot stays", jump)
		}
	}
}

func TestBoundOfSegments(t *testing.T) {
	f := newFixture(t)
	for i := range maxPurged {
		f.purge()
		f.after(time.Second, 2, i+1)
	}
	f.purge()
	f.after(time.Second, 2, maxPurged)
}

func TestSpace(t *testing.T) {
	f := newFixture(t)
	f.free = f.ReserveBytes // enough to keep one, but not to make one
	f.purge()
	f.after(time.Hour, 1, 1)
	f.after(MaxAge, 0, 0)
	f.free = 1 << 40
	f.after(0, 1, 0)
	f.purge()
	f.free = f.ReserveBytes - 1
	f.after(0, 0, 0)
	f.free = 1 << 40
	f.after(0, 1, 0)
}

// TestLostEndOfWAL starts on a WAL that gives the snapshot's index to another entry.
func TestLostEndOfWAL(t *testing.T) {
	f := newFixture(t)
	old := f.after(0, 1, 0)
	f.stop()
	f.start()
	f.LastTerm++
	if slices.Equal(old, f.after(time.Second, 1, 0)) {
		t.Error("the snapshot of the lost entry stays")
	}
}

func TestRenewalAfterChangeOfCluster(t *testing.T) {
	for name, change := range map[string]func(f *fixture){
		"join": func(f *fixture) {
			f.index++
			f.must(f.Store.ApplyMembership(f.index, 2, sqlstore.MembershipChange{Put: &sqlstore.Member{ID: 2, IsLearner: true}}))
		},
		"snapshot from the leader": func(f *fixture) {
			received := filepath.Join(f.dir.Snap(), "received")
			f.must(f.snapshots[0].Fetch(t.Context(), f.place(f.dir.Spare()), received))
			f.must(f.Store.Restore(t.Context(), received))
		},
	} {
		f := newFixture(t)
		old := f.after(0, 1, 0)
		change(f)
		f.after(time.Second, 2, 0)
		if slices.Equal(old, f.after(settleTime, 1, 0)) {
			t.Errorf("after a %s, the old snapshot stays", name)
		}
	}
}

func (f *fixture) place(dir string) archive.Place {
	place, err := archive.Location{Dir: dir}.Open(f.t.Context(), f.clock)
	f.must(err)
	return place
}

// backUp stores a backup as the schedule would, and then changes its manifest.
func (f *fixture) backUp(change func(*archive.Manifest)) {
	f.clock.Advance(time.Second)
	f.Backups = &archive.Location{Dir: f.t.TempDir()}
	m, err := schedule.Once(f.t.Context(), f.Options.Options, f.place(f.Backups.Dir))
	f.must(err)
	change(m)
	text, err := json.Marshal(m)
	f.must(err)
	f.must(os.WriteFile(filepath.Join(f.Backups.Dir, m.Name+".json"), text, 0o600))
}

func TestWhichBackupReplacesIt(t *testing.T) {
	f := newFixture(t)
	f.Backups = &archive.Location{Dir: t.TempDir()}
	if f.seesBackup(t.Context()) {
		t.Error("an empty location counts as a backup")
	}
	for name, change := range map[string]func(*archive.Manifest){
		"is older":               func(m *archive.Manifest) { m.RaftIndex-- },
		"is of another timeline": func(m *archive.Manifest) { m.Timeline = 5 },
		"is ahead of the store":  func(m *archive.Manifest) { m.Revision++ },
	} {
		f.backUp(change)
		if f.seesBackup(t.Context()) {
			t.Errorf("a backup that %s counts", name)
		}
	}
	f.backUp(func(*archive.Manifest) {})
	if !f.seesBackup(t.Context()) {
		t.Error("a new backup does not count")
	}
	f.Origin.ClusterID++
	if f.seesBackup(t.Context()) {
		t.Error("a backup of another cluster counts")
	}
}

func TestCorruptStoreKeepsAll(t *testing.T) {
	f := newFixture(t)
	f.purge()
	f.stop()
	content, err := os.ReadFile(f.dir.Store())
	f.must(err)
	f.must(os.WriteFile(f.dir.Store(), bytes.ReplaceAll(content, []byte("precious"), []byte("previous")), 0o600))
	f.start()
	f.after(2*MaxAge, 1, 1)
	f.free = 0
	for range maxPurged {
		f.purge()
	}
	f.after(2*MaxAge, 1, maxPurged+1)
}
