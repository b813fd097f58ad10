// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
)

// Progress is the leader's view of a member, which may be the leader itself.
type Progress struct {
	ID uint64
	// Match is the last entry known to be on the member's disk.
	Match uint64
	// State is raft's: StateProbe, StateReplicate or StateSnapshot.
	State   string
	Learner bool
	// RecentActive says that the leader has heard from the member recently. It becomes false one to two election
	// timeouts after the member's last message.
	RecentActive bool
	// PendingSnapshot is the index of the snapshot on its way to the member, 0 without a snapshot.
	PendingSnapshot uint64
}

// Progress returns the leader's view of all members, ordered by id, or nil if this member does not lead. Its cost is
// that of a small slice.
func (l *Log) Progress() []Progress {
	if !l.leads.Load() {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.dead || !l.leads.Load() {
		return nil
	}
	var all []Progress
	l.rn.WithProgress(func(id uint64, typ raft.ProgressType, pr tracker.Progress) {
		all = append(all, Progress{
			ID:              id,
			Match:           pr.Match,
			State:           pr.State.String(),
			Learner:         typ == raft.ProgressTypeLearner,
			RecentActive:    pr.RecentActive || l.active[id] > 0 || id == l.identity.MemberID,
			PendingSnapshot: pr.PendingSnapshot,
		})
	})
	return all
}

// noteActiveLocked records which members are active. At each election timeout, raft forgets that until the members
// answer the next heartbeat. Each member stays active for one more election timeout here, so that it is not taken for a
// member that is down.
func (l *Log) noteActiveLocked() {
	if !l.leads.Load() {
		clear(l.active)
		return
	}
	l.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		if pr.RecentActive {
			l.active[id] = l.opts.ElectionTicks
		} else if l.active[id] > 0 {
			l.active[id]--
		}
	})
}
