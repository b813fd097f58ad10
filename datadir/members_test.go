// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"encoding/json"
	"testing"

	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/sqldb"
)

// TestListedAsVoter follows a learner through the .snap file and the log of an etcd before 3.5.20, whose store has
// members as they were added. It may not be taken for a voter that raft does not count.
func TestListedAsVoter(t *testing.T) {
	const voter, learner, index = 1, 2, 10
	encode := func(data []byte, err error) []byte {
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	stateAt := func(index uint64, conf *raftpb.ConfState, isLearner bool) *sqldb.State {
		return &sqldb.State{
			AppliedIndex: index,
			Settings:     map[string]sqldb.Setting{sqldb.SettingConfState: {Blob: encode(proto.Marshal(conf))}},
			Members: []sqldb.Member{
				{ID: voter, JSON: encode(json.Marshal(sqlstore.Member{ID: voter}))},
				{ID: learner, JSON: encode(json.Marshal(sqlstore.Member{ID: learner, IsLearner: isLearner}))},
			},
		}
	}
	change := func(kind raftpb.ConfChangeType, promote bool) *raftpb.Entry {
		context := encode(json.Marshal(membership.ConfigChangeContext{Member: membership.Member{ID: learner}, IsPromote: promote}))
		data := encode(proto.Marshal(&raftpb.ConfChange{Type: kind.Enum(), NodeId: new(uint64(learner)), Context: context}))
		return &raftpb.Entry{Index: new(uint64(index + 1)), Type: raftpb.EntryConfChange.Enum(), Data: data}
	}
	before := &raftpb.ConfState{Voters: []uint64{voter}, Learners: []uint64{learner}}
	for name, test := range map[string]struct {
		listed  bool // as a voter, in the .snap file
		entry   *raftpb.Entry
		conf    *raftpb.ConfState // after the entry
		refused bool
	}{
		"promoted":           {entry: change(raftpb.ConfChangeAddNode, true), conf: &raftpb.ConfState{Voters: []uint64{voter, learner}}},
		"promotion refused":  {entry: change(raftpb.ConfChangeAddNode, true), conf: before, refused: true},
		"listed as a voter":  {listed: true, entry: change(raftpb.ConfChangeUpdateNode, false), conf: before, refused: true},
		"listed and removed": {listed: true, entry: change(raftpb.ConfChangeRemoveNode, false), conf: &raftpb.ConfState{Voters: []uint64{voter}}},
	} {
		snapshot, err := SnapshotOf(stateAt(index, before, !test.listed), zap.NewNop())
		if err != nil {
			t.Fatal(err)
		}
		log := &disk.Recovered{Snapshot: snapshot.GetMetadata(), Appended: []*raftpb.Entry{test.entry}}
		got, err := membershipAt(log, snapshot.GetData(), stateAt(index+1, test.conf, true))
		switch {
		case (err != nil) != test.refused:
			t.Errorf("%s: %v", name, err)
		case err == nil && !proto.Equal(got.Conf, test.conf):
			t.Errorf("%s: %v", name, got.Conf)
		}
	}
}
