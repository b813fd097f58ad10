// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"encoding/json"
	"fmt"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/sqlstore"
)

// CheckConfChange implements raftlog.StateMachine by etcd's rules and one more: the last voter can't be removed. raft
// needs a voter. An etcd panics when it applies such an entry, at every start.
func (m *StateMachine) CheckConfChange(change raftlog.ConfChange) error {
	if len(change.Changes) != 1 {
		return fmt.Errorf("replica: entry %d changes %d members at once", change.Index, len(change.Changes))
	}
	if change.Joint {
		return fmt.Errorf("replica: entry %d leads to a joint configuration, which the cluster could not leave", change.Index)
	}
	if err := checkMemberContext(change); err != nil {
		return err
	}
	single := change.Changes[0]
	cc := &raftpb.ConfChange{Type: single.Type, NodeId: single.NodeId, Context: change.Context}
	cluster := Cluster(m.store, &m.opts)
	if err := cluster.ValidateConfigurationChange(cc, membership.ApplyBoth); err != nil {
		return err
	}
	if single.GetType() == raftpb.ConfChangeRemoveNode && IsLastVoter(cluster, types.ID(single.GetNodeId())) {
		return ErrNotEnoughStarted
	}
	return nil
}

// IsLastVoter says whether a member is the only voter.
func IsLastVoter(cluster *membership.RaftCluster, id types.ID) bool {
	voters := cluster.VotingMembers()
	return len(voters) == 1 && voters[0].ID == id
}

// checkMemberContext returns an error if a change's payload is about another member than the change. etcd's validation
// does not check this.
func checkMemberContext(change raftlog.ConfChange) error {
	single := change.Changes[0]
	switch single.GetType() {
	case raftpb.ConfChangeRemoveNode:
		return nil
	case raftpb.ConfChangeAddNode, raftpb.ConfChangeAddLearnerNode, raftpb.ConfChangeUpdateNode:
	default:
		return fmt.Errorf("replica: entry %d: unknown change %v", change.Index, single.GetType())
	}
	member, err := decodeMember(change.Context)
	if err != nil {
		return fmt.Errorf("replica: entry %d: %w", change.Index, err)
	}
	if uint64(member.ID) != single.GetNodeId() {
		return fmt.Errorf("replica: entry %d is about member %x but carries %s", change.Index, single.GetNodeId(), member.ID)
	}
	return nil
}

func decodeMember(data []byte) (membership.ConfigChangeContext, error) {
	var c membership.ConfigChangeContext
	if err := json.Unmarshal(data, &c); err != nil {
		return c, fmt.Errorf("member of a configuration change: %w", err)
	}
	return c, nil
}

// ApplyConfChange implements raftlog.StateMachine.
func (m *StateMachine) ApplyConfChange(change raftlog.ConfChange, conf *raftpb.ConfState) error {
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(conf)
	if err != nil {
		return fmt.Errorf("replica: entry %d: %w", change.Index, err)
	}
	rows := sqlstore.MembershipChange{ConfState: encoded}
	for _, single := range change.Changes {
		if single.GetType() == raftpb.ConfChangeRemoveNode {
			rows.Remove, rows.Forced = single.GetNodeId(), change.ID == 0 // each proposal has an id, also an etcd's
			continue
		}
		if rows.Put, err = m.changedMember(change.Context); err != nil {
			return fmt.Errorf("replica: entry %d: %w", change.Index, err)
		}
	}
	if err := m.store.ApplyMembership(change.Index, change.Term, rows); err != nil {
		m.fail(err)
		return err
	}
	m.neighbours.follow(change, m.store)
	return nil
}

// changedMember returns the member's row after a change with this context: a new member, a promoted learner, or a
// member with new peer URLs.
func (m *StateMachine) changedMember(context []byte) (*sqlstore.Member, error) {
	c, err := decodeMember(context)
	if err != nil {
		return nil, err
	}
	old, known := m.store.Member(uint64(c.ID))
	switch {
	case !known:
		return &sqlstore.Member{
			ID: uint64(c.ID), PeerURLs: c.PeerURLs, IsLearner: c.IsLearner, Name: c.Name, ClientURLs: c.ClientURLs,
		}, nil
	case c.IsPromote:
		old.IsLearner = false
	default:
		old.PeerURLs = c.PeerURLs
	}
	return &old, nil
}
