// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/raftlog"
)

// replayConfChange applies the change of one member, and changes the configuration as raft would. It is for an
// offline replay, in which raft does not run.
func (m *StateMachine) replayConfChange(e *raftpb.Entry) error {
	cc := new(raftpb.ConfChange)
	if err := proto.Unmarshal(e.GetData(), cc); err != nil {
		return fmt.Errorf("replica: entry %d: %w", e.GetIndex(), err)
	}
	change := raftlog.ConfChange{
		Index: e.GetIndex(), Term: e.GetTerm(), Context: cc.GetContext(),
		Changes: []*raftpb.ConfChangeSingle{{Type: cc.GetType().Enum(), NodeId: new(cc.GetNodeId())}},
	}
	if m.CheckConfChange(change) != nil {
		return m.ApplyEmpty(change.Index, change.Term)
	}
	_, old := m.Applied()
	conf := &raftpb.ConfState{Voters: old.GetVoters(), Learners: old.GetLearners(), AutoLeave: new(false)}
	if id := cc.GetNodeId(); cc.GetType() != raftpb.ConfChangeUpdateNode {
		changed := func(other uint64) bool { return other == id }
		conf.Voters = slices.DeleteFunc(conf.Voters, changed)
		conf.Learners = slices.DeleteFunc(conf.Learners, changed)
		if cc.GetType() == raftpb.ConfChangeAddNode {
			conf.Voters = append(conf.Voters, id)
		} else if cc.GetType() == raftpb.ConfChangeAddLearnerNode {
			conf.Learners = append(conf.Learners, id)
		}
	}
	return m.ApplyConfChange(change, conf)
}
