// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"

	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/replica"
)

// These checks come before a change of membership is proposed. They are etcd's (--strict-reconfig-check) and refuse
// changes that might cost the cluster its quorum.

// healthInterval is how long a member must have been connected to count as healthy.
const healthInterval = 5 * time.Second

// A learner can get a vote if it lacks at most a tenth of the leader's log, as in etcd, and at most readyLag entries.
// Once it votes, writes may have to wait until it has them. A tenth alone would be millions of entries after a month.
const readyLag = 5000

// mayAdd returns why a member can't be added now, nil if it can.
func (s *clusterService) mayAdd(member *membership.Member) error {
	if s.opts.UnsafeReconfig {
		return nil
	}
	cluster := s.membership()
	if !member.IsLearner && !cluster.IsReadyToAddVotingMember() {
		return replica.ErrNotEnoughStarted
	}
	// The new member counts as a voter that is not connected.
	voters := cluster.VotingMembers()
	if len(voters) > 1 && s.connected(voters) < quorumOf(len(voters)+1) {
		return rpctypes.ErrGRPCUnhealthy
	}
	return nil
}

// mayRemove returns why a member can't be removed now, nil if it can.
func (s *clusterService) mayRemove(id types.ID) error {
	cluster := s.membership()
	if replica.IsLastVoter(cluster, id) {
		// Applying the change would refuse it.
		return replica.ErrNotEnoughStarted
	}
	if s.opts.UnsafeReconfig {
		return nil
	}
	if member := cluster.Member(id); member != nil && member.IsLearner {
		return nil
	}
	if !cluster.IsReadyToRemoveVotingMember(uint64(id)) {
		return replica.ErrNotEnoughStarted
	}
	// Removing a member that is down does not shrink the set of healthy members.
	if uint64(id) != s.self.memberID && !s.neighbours.IsConnected(uint64(id)) {
		return nil
	}
	voters := cluster.VotingMembers()
	if s.connected(voters)-1 < quorumOf(len(voters)-1) {
		return rpctypes.ErrGRPCUnhealthy
	}
	return nil
}

// mayPromote returns why a learner can't be promoted now, nil if it can. It returns errNotLeader if this member does
// not lead and so can't know.
func (s *clusterService) mayPromote(id uint64) error {
	progress := s.log.Progress()
	at := func(id uint64) int {
		return slices.IndexFunc(progress, func(p raftlog.Progress) bool { return p.ID == id })
	}
	self, learner := at(s.self.memberID), at(id)
	switch {
	case self < 0: // this member does not lead, or was just removed
		return errNotLeader
	case learner < 0:
		return membership.ErrIDNotFound
	}
	own, p := progress[self].Match, progress[learner]
	switch {
	case !p.RecentActive || p.PendingSnapshot != 0 || own > p.Match+min(own/10, readyLag):
		return rpctypes.ErrGRPCLearnerNotReady
	case !s.opts.UnsafeReconfig && !s.membership().IsReadyToPromoteMember(id):
		return replica.ErrNotEnoughStarted
	}
	return nil
}

// connected counts the members that have been connected for healthInterval. This member counts too.
func (s *clusterService) connected(members []*membership.Member) int {
	count, since := 0, s.opts.Clock.Now().Add(-healthInterval)
	for _, m := range members {
		if uint64(m.ID) == s.self.memberID || s.neighbours.ConnectedSince(uint64(m.ID), since) {
			count++
		}
	}
	return count
}

func quorumOf(members int) int { return members/2 + 1 }
