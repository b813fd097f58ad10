// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/raftlog/disk"
)

// forceAlone appends the committed entries of Removals. The state machine applies them like any others.
//
// All entries already in the log become committed, too. etcd drops entries that are not known to be committed. Here the
// commit index on disk lags behind by a batch, so the last batch may have been acknowledged, and with the majority lost
// no other member can tell.
func (l *Log) forceAlone(rec *disk.Recovered, applied uint64, conf *raftpb.ConfState) error {
	entries, err := Removals(rec, applied, conf)
	if err != nil {
		return err
	}
	last, _ := rec.Last()
	last += uint64(len(entries))
	state := &raftpb.HardState{Term: new(rec.HardState.GetTerm()), Vote: new(rec.HardState.GetVote()), Commit: new(last)}
	if err := l.storage.Save(state, entries); err != nil {
		return fmt.Errorf("raftlog: remove the other members: %w", err)
	}
	rec.Appended, rec.HardState = append(rec.Appended, entries...), state
	l.opts.Logger.Warn("forced a new cluster without the other members", zap.Int("members-removed", len(entries)), zap.Uint64("commit-index", last))
	return nil
}

// Removals returns the entries that continue a log and remove all other members. applied and conf are those of the
// state machine. Errors: *StateAheadError, and one for a member without a vote.
func Removals(rec *disk.Recovered, applied uint64, conf *raftpb.ConfState) ([]*raftpb.Entry, error) {
	id := rec.Identity.MemberID
	last, _ := rec.Last()
	if last < applied {
		return nil, &StateAheadError{Applied: applied, Last: last}
	}
	voter, others, err := membersAtEnd(rec, applied, conf)
	if err != nil {
		return nil, err
	}
	if !voter {
		return nil, fmt.Errorf("member %x is not a voting member, so it cannot form a cluster on its own. "+
			"Use the data of a voting member, or restore a snapshot", id)
	}
	return removals(others, last, rec.HardState.GetTerm())
}

// membersAtEnd returns whether this member has a vote once all entries are applied, and which other members may exist
// then. The answer is an estimate: the state machine may refuse some changes.
func membersAtEnd(rec *disk.Recovered, applied uint64, conf *raftpb.ConfState) (voter bool, others []uint64, err error) {
	self := rec.Identity.MemberID
	members := make(map[uint64]bool)
	for _, ids := range [][]uint64{conf.GetVoters(), conf.GetVotersOutgoing(), conf.GetLearners(), conf.GetLearnersNext()} {
		for _, id := range ids {
			members[id] = true
		}
	}
	voter = slices.Contains(conf.GetVoters(), self)
	err = rec.Each(applied, func(e *raftpb.Entry) error {
		if e.GetType() == raftpb.EntryNormal {
			return nil
		}
		change, err := decodeConfChange(e)
		if err != nil {
			return err
		}
		for _, c := range change.Changes {
			members[c.GetNodeId()] = true
			if c.GetNodeId() == self {
				voter = c.GetType() == raftpb.ConfChangeAddNode || voter && c.GetType() == raftpb.ConfChangeUpdateNode
			}
		}
		return nil
	})
	delete(members, self)
	return voter, slices.Sorted(maps.Keys(members)), err
}

// removals returns entries of the given term that follow last and remove members.
func removals(members []uint64, last, term uint64) ([]*raftpb.Entry, error) {
	entries := make([]*raftpb.Entry, len(members))
	for i, id := range members {
		data, err := proto.Marshal(&raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: new(id)})
		if err != nil {
			return nil, fmt.Errorf("raftlog: encode the removal of member %x: %w", id, err)
		}
		entries[i] = &raftpb.Entry{
			Type: raftpb.EntryConfChange.Enum(), Index: new(last + uint64(i) + 1), Term: new(term), Data: data,
		}
	}
	return entries, nil
}
