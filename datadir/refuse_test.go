// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/etcd/server/v3/etcdserver/api/snap"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v2store"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/test/harness"
)

// etcdMember returns a member of a cluster of two, which keelson can take over.
func etcdMember() *Member {
	return &Member{
		Identity: disk.Identity{MemberID: 1, ClusterID: 9}, ClusterVersion: "3.5.0", LastIndex: 10,
		State: sqldb.State{AppliedIndex: 10, AppliedTerm: 2, Revision: 5, Members: []sqldb.Member{{ID: 1}, {ID: 2}}},
	}
}

func snapshotAt(index, term uint64) *raftpb.Snapshot {
	return &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: &index, Term: &term, ConfState: &raftpb.ConfState{Voters: []uint64{1}}}}
}

func wantErrorWith(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want an error with %q", err, text)
	}
}

func TestMembersThatCannotBeTakenOver(t *testing.T) {
	d := New(t.TempDir(), "")
	succeed(t, etcdMember().check(d))
	for want, change := range map[string]func(*Member){
		"Downgrade the cluster first":                   func(m *Member) { m.ClusterVersion = "3.99.0" },
		"there is no write-ahead log":                   func(m *Member) { m.Identity = disk.Identity{} },
		"was written by an etcd older than 3.5":         func(m *Member) { m.State.AppliedTerm = 0 },
		"another member might still be running an etcd": func(m *Member) { m.ClusterVersion = "3.4.0" },
	} {
		m := etcdMember()
		change(m)
		wantErrorWith(t, m.check(d), want)
	}
}

func TestStoreOfAnotherHistory(t *testing.T) {
	d := New(t.TempDir(), "")
	log := &disk.Recovered{Appended: []*raftpb.Entry{{Index: new(uint64(10)), Term: new(uint64(2))}}}
	succeed(t, etcdMember().checkHistory(d, log))
	for name, change := range map[string]func(*Member){
		"another term":                func(m *Member) { m.State.AppliedTerm++ },
		"more revisions than entries": func(m *Member) { m.State.Revision = 12 },
		"another member":              func(m *Member) { m.MemberID = 3 },
	} {
		m := etcdMember()
		change(m)
		if m.checkHistory(d, log) == nil {
			t.Errorf("%s: the store is accepted", name)
		}
	}
}

// keelson has no v2 store, so a takeover would silently drop these keys.
func TestDataOfTheV2API(t *testing.T) {
	d := New(t.TempDir(), "")
	const put = "\x08\x01\x12\x03PUT\x1a\x06/1/old" // etcd's v2 Request with an id, a method and a path
	if _, err := d.checkV2(&disk.Recovered{Appended: []*raftpb.Entry{{Index: new(uint64(1)), Data: []byte(put)}}}); !errors.Is(err, errV2) {
		t.Errorf("a write in the WAL: %v", err)
	}

	tree := v2store.New("/0", "/1")
	_, err := tree.Set("/1/old", false, "value", v2store.TTLOptionSet{})
	succeed(t, err)
	snapshot := snapshotAt(10, 2)
	snapshot.Data, err = tree.Save()
	succeed(t, errors.Join(err, os.MkdirAll(d.Snap(), 0o700)))
	succeed(t, snap.New(zap.NewNop(), d.Snap()).SaveSnap(snapshot))
	if _, err := d.checkV2(&disk.Recovered{Snapshot: snapshot.GetMetadata()}); !errors.Is(err, errV2) {
		t.Errorf("a key in the .snap file: %v", err)
	}
}

// The .snap file and raft agree that the member is a learner. Only etcd's store lists it as a voter.
func TestStoreListsLearnerAsVoter(t *testing.T) {
	conf, err := proto.Marshal(&raftpb.ConfState{Voters: []uint64{1}, Learners: []uint64{2}})
	succeed(t, err)
	c := cluster{members: map[uint64]*sqlstore.Member{1: {ID: 1}, 2: {ID: 2, IsLearner: true}}}
	wantErrorWith(t, c.checkVotes(nil, &sqlstore.Snapshot{ConfState: conf, Members: []sqlstore.Member{{ID: 1}, {ID: 2}}}), "member 2 has no vote")
}

func TestCorruptReceivedSnapshotDoesNotReplaceTheStore(t *testing.T) {
	d := New(t.TempDir(), "")
	m := etcdMember()
	start := Start{Identity: m.Identity, Snapshot: snapshotAt(20, 2)}
	succeed(t, start.writeLog(d, zap.NewNop()))
	harness.WriteFile(t, d.Backend(), []byte("the old store"))
	harness.WriteFile(t, d.received(20), nil)
	if err := d.installReceived(m); !errors.Is(err, boltfile.ErrDamaged) {
		t.Errorf("got %v, want %v", err, boltfile.ErrDamaged)
	}
	if content, err := os.ReadFile(d.Backend()); err != nil || string(content) != "the old store" {
		t.Errorf("etcd's store contains %q: %v", content, err)
	}
}

// A member that has lost its WAL must not begin a new one on top of its old files.
func TestDirectoryWithoutLogIsNotEmpty(t *testing.T) {
	clock := clockwork.NewRealClock()
	touch := func(dir, name string) {
		succeed(t, os.MkdirAll(dir, 0o700))
		harness.WriteFile(t, filepath.Join(dir, name), nil)
	}
	for want, leave := range map[string]func(d Dir){
		"the member's write-ahead log is in": func(d Dir) { succeed(t, New(d.Data, "").log(zap.NewNop()).Create(etcdMember().Identity, nil)) },
		"contains data, but": func(d Dir) {
			succeed(t, sqldb.Build(t.Context(), sqldb.Options{Path: d.Store(), Clock: clock}, func(b *sqldb.Builder) error {
				b.Batch.AppliedIndex, b.Batch.AppliedTerm = 10, 2
				return nil
			}))
		},
		"contains the file old.snap": func(d Dir) { touch(d.Snap(), "old.snap") },
		".wal.broken":                func(d Dir) { touch(d.WAL, disk.FirstSegment+".broken") },
	} {
		d := New(t.TempDir(), t.TempDir())
		succeed(t, os.MkdirAll(d.Snap(), 0o700))
		succeed(t, d.CheckEmpty(t.Context(), clock, zap.NewNop()))
		leave(d)
		wantErrorWith(t, d.CheckEmpty(t.Context(), clock, zap.NewNop()), want)
	}
}
