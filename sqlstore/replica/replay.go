// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"fmt"
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/sqlstore"
)

// Replay applies the entries that follow a store in the log of the member self, without raft, and returns the number of
// entries that it has left. The log notes late that an entry is committed. So Replay goes beyond the index commit while
// the member is the only voter, whose next start would commit these entries. Other entries may still be replaced.
func Replay(store *sqlstore.Store, self, commit uint64, entries []*raftpb.Entry) (left int, err error) {
	m := New(store, Options{MaxLearners: math.MaxInt}) // the member's flag is not in its files
	for i, e := range entries {
		if e.GetIndex() > commit {
			if _, conf := m.Applied(); !slices.Equal(conf.GetVoters(), []uint64{self}) {
				return len(entries) - i, nil
			}
		}
		switch e.GetType() {
		case raftpb.EntryNormal:
			entry := raftlog.Entry{Index: e.GetIndex(), Term: e.GetTerm(), Data: e.GetData()}
			_, err = m.Apply([]raftlog.Entry{entry}, func(uint64) bool { return false })
		case raftpb.EntryConfChange:
			err = m.ReplayConfChange(e)
		default:
			return len(entries) - i, nil // no server proposes raft's other form of a change
		}
		if err != nil {
			return 0, err
		}
	}
	return 0, nil
}

// ReplayConfChange applies the change of one member, and changes the configuration as raft would. It is for a
// store whose entries no log passes on.
func (m *StateMachine) ReplayConfChange(e *raftpb.Entry) error {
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
		conf.Voters, conf.Learners = slices.DeleteFunc(conf.Voters, changed), slices.DeleteFunc(conf.Learners, changed)
		if cc.GetType() == raftpb.ConfChangeAddNode {
			conf.Voters = append(conf.Voters, id)
		} else if cc.GetType() == raftpb.ConfChangeAddLearnerNode {
			conf.Learners = append(conf.Learners, id)
		}
	}
	return m.ApplyConfChange(change, conf)
}
