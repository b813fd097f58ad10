// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"database/sql"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/bbolt"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
	_ "modernc.org/sqlite" // the driver

	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/test/harness"
)

// TestReplaced gives a store a log in which etcd --force-new-cluster has replaced entries, and one in which it has not.
func TestReplaced(t *testing.T) {
	const index, term, gone, staying = 101, 3, 7, 8
	removal, err := proto.Marshal(&raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: new(uint64(gone))})
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		name    string
		term    uint64
		removal bool
		removed bool // in the store
		want    bool
	}{
		{name: "the same write", term: term},
		{name: "a write of a later term", term: term + 1, want: true},
		{name: "the same removal", term: term, removal: true, removed: true},
		{name: "a removal in place of a write", term: term, removal: true, want: true},
	} {
		entry := &raftpb.Entry{Index: new(uint64(index)), Term: new(tc.term), Type: raftpb.EntryNormal.Enum()}
		if tc.removal {
			entry.Type, entry.Data = raftpb.EntryConfChange.Enum(), removal
		}
		state := &sqldb.State{AppliedIndex: index, AppliedTerm: term, Members: []sqldb.Member{{ID: gone, Removed: tc.removed}, {ID: staying}}}
		if got, err := replaced(&disk.Recovered{Appended: []*raftpb.Entry{entry}}, state); err != nil || got != tc.want {
			t.Errorf("%s: %v, %v", tc.name, got, err)
		}
	}
}

// TestTakeOverDuringRestore has etcd's old store beside keelson's when a crash interrupts the installation of a
// received snapshot. The start must go on with the installation, and not turn to etcd's store.
func TestTakeOverDuringRestore(t *testing.T) {
	s := harness.Start(t, harness.Keelson, harness.Options{})
	s.Stop()
	d := New(s.DataDir(), "")
	steps := []func() error{
		func() error { return d.GiveBack(t.Context(), "3.7", zap.NewNop()) },
		func() error { return os.Rename(d.KeptStore(), d.Store()) },
	}
	for _, step := range steps {
		if err := step(); err != nil {
			t.Fatal(err)
		}
	}
	m, log := openToWrite(t, d)
	index := m.snapshot.GetMetadata().GetIndex() + 10_000
	m.snapshot.Metadata.Index = new(index)
	err := log.SaveReceived(m.snapshot, &raftpb.HardState{Term: new(m.state.GetTerm()), Vote: new(uint64(0)), Commit: new(index)})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(log.Close(), m.close()); err != nil {
		t.Fatal(err)
	}
	store, err := os.ReadFile(d.Store())
	if err != nil {
		t.Fatal(err)
	}
	received := d.received(index)
	harness.WriteFile(t, received, store)
	if err := d.GiveBack(t.Context(), "3.7", zap.NewNop()); err == nil || !strings.Contains(err.Error(), "start keelson on the data directory") {
		t.Errorf("an etcd gets a store that lacks the received snapshot: %v", err)
	}
	for _, step := range []struct {
		name string
		run  func() error
	}{
		{"received", func() error { return nil }},
		{"renamed", func() error { return os.Rename(received, d.Store()+"-restore") }},
		{"the old store lacks its recovery files", func() error { return os.Truncate(d.Store(), int64(len(store)/2)) }},
	} {
		if err := step.run(); err != nil {
			t.Fatal(err)
		}
		if err := d.TakeOver(t.Context(), clockwork.NewRealClock(), zap.NewNop()); err != nil {
			t.Errorf("%s: %v", step.name, err)
		}
	}
}

// openToWrite opens the store and the log of a member that does not run.
func openToWrite(t *testing.T, d Dir) (*leaving, *disk.WAL) {
	t.Helper()
	m, err := d.openLeaving(t.Context(), d.StoreOptions(clockwork.NewRealClock(), nil), "3.7", zap.NewNop())
	if err != nil {
		t.Fatal(err)
	}
	log := d.log(zap.NewNop())
	if _, err := log.Open(m.Identity, m.content.State.AppliedIndex); err != nil {
		t.Fatal(err)
	}
	return m, log
}

// TestTakeOverOfJoiningEtcd has an etcd that joined a cluster end before its first snapshot took the place of its new
// store.
func TestTakeOverOfJoiningEtcd(t *testing.T) {
	s := harness.Start(t, harness.Etcd, harness.Options{})
	s.Stop()
	leader := New(s.DataDir(), "")
	m, err := leader.inspectBackend()
	if err != nil {
		t.Fatal(err)
	}
	snapshot, err := SnapshotOf(&m.State, zap.NewNop())
	if err != nil {
		t.Fatal(err)
	}
	d := New(t.TempDir(), "")
	joined := Start{Identity: m.Identity, Snapshot: snapshot}
	if err := joined.writeLog(d, zap.NewNop()); err != nil {
		t.Fatal(err)
	}
	store, err := bbolt.Open(d.Backend(), 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(store.Close(), os.Rename(leader.Backend(), d.received(m.State.AppliedIndex))); err != nil {
		t.Fatal(err)
	}
	if err := d.TakeOver(t.Context(), clockwork.NewRealClock(), zap.NewNop()); err != nil {
		t.Fatal(err)
	}
	if got, err := sqldb.Inspect(t.Context(), d.Store()); err != nil || got.AppliedIndex != m.State.AppliedIndex {
		t.Errorf("it holds entries up to %d, %v, want %d", got.AppliedIndex, err, m.State.AppliedIndex)
	}
}

// TestStartBesideReader starts on a directory with both stores while another process reads keelson's. The reader keeps
// SQLite from merging the -wal file, without which the database file looks damaged.
func TestStartBesideReader(t *testing.T) {
	s := harness.Start(t, harness.Etcd, harness.Options{})
	s.Stop()
	d := New(s.DataDir(), "")
	takeOver := func() os.FileInfo {
		t.Helper()
		if err := d.TakeOver(t.Context(), clockwork.NewRealClock(), zap.NewNop()); err != nil {
			t.Fatal(err)
		}
		store, err := os.Stat(d.Store())
		if err != nil {
			t.Fatal(err)
		}
		return store
	}
	made := takeOver()
	writer, reader := connect(t, d.Store()), connect(t, d.Store())
	for _, step := range []struct {
		db  *sql.DB
		run string
	}{
		{writer, "PRAGMA wal_autocheckpoint = 0"},
		{writer, "CREATE TABLE seen AS SELECT zeroblob(1 << 20)"},
		{reader, "BEGIN; SELECT count(*) FROM seen"},
		{writer, "CREATE TABLE unseen AS SELECT zeroblob(1 << 20)"},
		{writer, "PRAGMA wal_checkpoint"}, // as far as the reader allows
	} {
		if _, err := step.db.ExecContext(t.Context(), step.run); err != nil {
			t.Fatalf("%s: %v", step.run, err)
		}
	}
	if err := writer.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := sqldb.Inspect(t.Context(), d.Store()); !errors.Is(err, sqldb.ErrCorrupt) {
		t.Fatalf("the database file alone: %v", err)
	}
	stopped, err := d.OpenStopped(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if err := stopped.Close(); err != nil || stopped.Kind != Keelson {
		t.Errorf("a member of %s: %v", stopped.Kind, err)
	}
	if !os.SameFile(made, takeOver()) {
		t.Error("the store was replaced")
	}
}

// connect opens one connection to a database.
func connect(t *testing.T, path string) *sql.DB {
	t.Helper()
	db, err := sql.Open("sqlite", path)
	if err != nil {
		t.Fatal(err)
	}
	db.SetMaxOpenConns(1)
	t.Cleanup(func() { _ = db.Close() })
	return db
}

// TestFinish keeps etcd's store as long as keelson may have to take over from it, and removes it beside a keelson that
// serves.
func TestFinish(t *testing.T) {
	s := harness.Start(t, harness.Etcd, harness.Options{})
	s.Stop()
	s = harness.Start(t, harness.Keelson, harness.Options{Name: s.Name(), DataDir: s.DataDir()})
	if _, err := s.Client(t).Put(t.Context(), "key", "value"); err != nil {
		t.Fatal(err)
	}
	s.Stop()
	d := New(s.DataDir(), "")
	if err := os.Rename(d.OldBackend(), d.Backend()); err != nil { // for the etcd that is imitated below
		t.Fatal(err)
	}
	m, log := openToWrite(t, d)
	last, term := m.content.State.AppliedIndex, m.state.GetTerm()+1 // as an etcd --force-new-cluster replaces the entry
	err := log.Save(&raftpb.HardState{Term: new(term), Vote: new(uint64(0)), Commit: new(last)},
		[]*raftpb.Entry{{Index: new(last), Term: new(term), Type: raftpb.EntryNormal.Enum()}})
	if err := errors.Join(err, log.Close(), m.close()); err != nil {
		t.Fatal(err)
	}
	if _, err := d.Finish(t.Context()); !errors.Is(err, ErrNewer) {
		t.Errorf("before the take-over: %v", err)
	}
	harness.Start(t, harness.Keelson, harness.Options{Name: s.Name(), DataDir: s.DataDir()})
	free, err := d.CanFinish(t.Context())
	if err != nil || free == 0 {
		t.Errorf("a dry run finds %d bytes, %v", free, err)
	}
	if freed, err := d.Finish(t.Context()); err != nil || freed != free {
		t.Errorf("after the take-over: %d bytes are freed of %d: %v", freed, free, err)
	}
	for _, path := range []string{d.Backend(), d.OldBackend()} {
		if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s: %v", path, err)
		}
	}
}
