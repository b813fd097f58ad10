// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package replica_test

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/replica"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/sqldb"
)

// open returns the Replayer of a new store that carries out no compaction.
func open(t *testing.T) *replica.Replayer {
	t.Helper()
	db := sqldb.Options{Path: filepath.Join(t.TempDir(), "db"), Clock: clockwork.NewRealClock()}
	r, err := replica.OpenReplayer(t.Context(), replica.ReplayOptions{
		Store:       sqlstore.Options{DB: db, NoCompaction: true},
		MaxLearners: 1,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := r.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return r
}

// wal is a list of entries that begins at index 1.
type wal []*raftpb.Entry

func (w *wal) add(t *testing.T, kind raftpb.EntryType, payload proto.Message) {
	t.Helper()
	data, err := proto.Marshal(payload)
	if err != nil {
		t.Fatal(err)
	}
	*w = append(*w, &raftpb.Entry{Index: new(uint64(len(*w) + 1)), Term: new(uint64(1)), Type: &kind, Data: data})
}

func (w *wal) put(t *testing.T) {
	w.add(t, raftpb.EntryNormal, &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("key")}})
}

func (w *wal) addVoter(t *testing.T, id uint64) {
	member := fmt.Appendf(nil, `{"id":%d,"peerURLs":["http://localhost:%[1]d"]}`, id)
	w.add(t, raftpb.EntryConfChange, &raftpb.ConfChange{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: &id, Context: member})
}

func TestWhereTheReplayOfAWALEnds(t *testing.T) {
	var entries wal
	entries.addVoter(t, 1)
	entries.put(t)
	entries.addVoter(t, 2)
	entries.put(t)
	entries.add(t, raftpb.EntryConfChangeV2, new(raftpb.ConfChangeV2))
	entries.put(t)
	for name, test := range map[string]struct{ self, commit, applied uint64 }{
		"the only voter commits until there is another": {self: 1, commit: 1, applied: 3},
		"another member commits nothing":                {self: 2, commit: 2, applied: 2},
		"an unknown entry ends it":                      {self: 1, commit: 6, applied: 4},
	} {
		r := open(t)
		left, err := r.ApplyWAL(t.Context(), test.self, test.commit, entries)
		applied, _ := r.Store().Applied()
		if err != nil || applied != test.applied || left != len(entries)-int(applied) {
			t.Errorf("%s: %d entries are applied and %d left out: %v", name, applied, left, err)
		}
	}
}

// TestNoWaitWithoutCompaction applies more entries after a compaction than one may lag behind.
func TestNoWaitWithoutCompaction(t *testing.T) {
	var entries wal
	entries.put(t)
	entries.add(t, raftpb.EntryNormal, &pb.InternalRaftRequest{Compaction: &pb.CompactionRequest{Revision: 2}})
	for range 60_000 {
		entries.add(t, raftpb.EntryNormal, new(pb.InternalRaftRequest)) // an empty entry
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	r := open(t)
	if _, err := r.ApplyWAL(ctx, 1, uint64(len(entries)), entries); err != nil {
		t.Fatal(err)
	}
	if err := r.Persist(ctx); err != nil || r.Store().CompactRevision() != 2 {
		t.Errorf("the store is compacted at %d: %v", r.Store().CompactRevision(), err)
	}
}

// If the replay skipped such an entry, the store could have other members than the cluster had.
func TestEntriesThatCannotBeReplayed(t *testing.T) {
	for name, e := range map[string]*raftpb.Entry{
		"an unknown kind":    {Type: raftpb.EntryConfChangeV2.Enum()},
		"a malformed change": {Type: raftpb.EntryConfChange.Enum(), Data: []byte{0xff}},
	} {
		e.Index, e.Term = new(uint64(1)), new(uint64(1))
		r := open(t)
		if err := r.Add(t.Context(), e); err == nil || r.Applied() != 0 {
			t.Errorf("%s: %d entries are applied: %v", name, r.Applied(), err)
		}
	}
}

// The log also contains the changes of membership that the cluster has rejected.
func TestRejectedMemberIsNotAdded(t *testing.T) {
	var entries wal
	entries.addVoter(t, 1)
	sameURL := []byte(`{"id":2,"peerURLs":["http://localhost:1"]}`)
	entries.add(t, raftpb.EntryConfChange, &raftpb.ConfChange{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: new(uint64(2)), Context: sameURL})
	r := open(t)
	if _, err := r.ApplyWAL(t.Context(), 1, 2, entries); err != nil || r.Applied() != 2 || len(r.Store().Members()) != 1 {
		t.Errorf("after entry %d, the members are %v: %v", r.Applied(), r.Store().Members(), err)
	}
}
