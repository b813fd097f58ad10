// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"context"
	"maps"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
)

// TransferLeadership transfers leadership to the voter to, or to the best candidate if to is 0. It returns when that
// voter leads or, if the log chose it, when any other member leads. Proposals wait during the transfer.
//
// Errors: ErrStopped, ctx's, and ErrNoLeader if this member does not lead or no voter can take over. If there are
// voters but none responds, ErrNoLeader comes within about an election timeout.
func (l *Log) TransferLeadership(ctx context.Context, to uint64) (err error) {
	for done := false; !done && err == nil; {
		chosen := to
		if to == raft.None {
			if chosen, err = l.awaitCandidate(ctx); err != nil || chosen == raft.None {
				return err
			}
		}
		if err = l.transfer(chosen); err == nil {
			// raft gives up a transfer after an election timeout. The loop then asks again.
			done, err = l.waitTransferred(ctx, to)
		}
	}
	return err
}

// transfer starts a transfer of leadership to a voter, or to the best of the recently active ones if to is 0.
func (l *Log) transfer(to uint64) error {
	l.mu.Lock()
	if l.dead {
		l.mu.Unlock()
		return ErrStopped
	}
	if to == raft.None {
		to, _ = l.bestFollowerLocked(recentlyActive)
	} else if !l.isFollowerLocked(to) {
		to = raft.None
	}
	if !l.leads.Load() || to == raft.None {
		l.mu.Unlock()
		return ErrNoLeader
	}
	l.rn.TransferLeader(to)
	l.advanceLocked()
	l.unlockAndWake()
	return nil
}

// heartbeatsToHear is the number of heartbeats within which a follower that is fit to lead must respond.
const heartbeatsToHear = 2

// candidatePollInterval is the interval at which awaitCandidate looks at the responses.
const candidatePollInterval = 2 * time.Millisecond

// awaitCandidate returns the best voter among those that respond after the call. raft counts a member as active for up
// to an election timeout after its end, and a transfer to that member holds up all writes for another one. This is the
// usual case when members are stopped one after the other.
//
// For heartbeatsToHear it also waits for a silent voter with a longer log. After that time it gives up when raft counts
// no voter as active. The result is None if another member has come to lead meanwhile. Errors: as TransferLeadership's.
func (l *Log) awaitCandidate(ctx context.Context) (uint64, error) {
	l.mu.Lock()
	dead, fit, before := l.dead, l.leads.Load() && !l.alone, maps.Clone(l.responses)
	l.mu.Unlock()
	if !dead && !fit {
		return raft.None, ErrNoLeader
	}
	responded := func(id uint64, _ tracker.Progress) bool { return l.responses[id] > before[id] }
	end := l.opts.Clock.Now().Add(heartbeatsToHear * l.opts.TickInterval)
	poll := l.opts.Clock.NewTicker(candidatePollInterval)
	defer poll.Stop()
	for {
		select {
		case <-poll.Chan():
		case <-l.done:
			return raft.None, ErrStopped
		case <-ctx.Done():
			return raft.None, ctx.Err()
		}
		if l.anotherLeads() {
			return raft.None, nil
		}
		var best, match, active, longest uint64
		l.mu.Lock()
		if !l.dead {
			best, match = l.bestFollowerLocked(responded)
			active, longest = l.bestFollowerLocked(recentlyActive)
		}
		l.mu.Unlock()
		late := l.opts.Clock.Now().After(end)
		switch {
		case best != raft.None && (match >= longest || late):
			return best, nil
		case late && active == raft.None:
			return raft.None, ErrNoLeader
		}
	}
}

// anotherLeads says that this member knows another one as the leader.
func (l *Log) anotherLeads() bool {
	leader := l.leader.Load()
	return leader != raft.None && leader != l.identity.MemberID
}

// waitTransferred waits until the member to leads, or any other member if to is 0. It waits for an election timeout at
// most.
func (l *Log) waitTransferred(ctx context.Context, to uint64) (bool, error) {
	timeout := l.opts.Clock.NewTimer(time.Duration(l.opts.ElectionTicks) * l.opts.TickInterval)
	defer timeout.Stop()
	for {
		changed := l.LeaderChanged()
		if l.anotherLeads() && (to == raft.None || to == l.leader.Load()) {
			return true, nil
		}
		select {
		case <-changed:
		case <-timeout.Chan():
			return false, nil
		case <-l.done:
			return false, ErrStopped
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
}

// recentlyActive says that a member has responded since raft's last check of the quorum.
func recentlyActive(_ uint64, pr tracker.Progress) bool { return pr.RecentActive }

// bestFollowerLocked returns the best candidate for leadership, and its last entry: the voter with the longest log
// among those that are alive and need no snapshot. It returns None if there is no such voter.
func (l *Log) bestFollowerLocked(alive func(id uint64, pr tracker.Progress) bool) (best, match uint64) {
	l.rn.WithProgress(func(id uint64, typ raft.ProgressType, pr tracker.Progress) {
		fit := typ == raft.ProgressTypePeer && id != l.identity.MemberID && alive(id, pr) && pr.State != tracker.StateSnapshot
		if fit && (pr.Match > match || best == raft.None) {
			best, match = id, pr.Match
		}
	})
	return best, match
}

// isFollowerLocked says that id is a voter other than this member.
func (l *Log) isFollowerLocked(id uint64) bool {
	found := false
	l.rn.WithProgress(func(member uint64, typ raft.ProgressType, _ tracker.Progress) {
		found = found || member == id && typ == raft.ProgressTypePeer && id != l.identity.MemberID
	})
	return found
}
