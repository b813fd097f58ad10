// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
	"go.uber.org/zap"

	"keelson.io/keelson/raftlog/health"
)

// waits counts the ticks for which work has waited without progress. Ticks, unlike a clock, stand still while the
// process does. Guarded by Log.mu.
type waits struct {
	sync, apply, commit, read uint64

	applied, committed uint64 // at the last tick
	lastSync           uint64 // ticks of the last one that has ended
	led                uint64 // ticks since this member came to lead others, or last tried to hand over
	campaigned         uint64 // ticks as a candidate
	silent             uint64 // ticks that are left of a Resign

	// A leader times how long a quorum without it takes to save an entry, one entry at a time.
	timed        uint64 // that entry
	timing, took uint64 // ticks for it so far, and for the one before
}

// count adds a tick while work waits, and begins again otherwise.
func count(ticks *uint64, waiting bool) {
	if waiting {
		*ticks++
	} else {
		*ticks = 0
	}
}

// countWaitsLocked counts a tick.
func (l *Log) countWaitsLocked() {
	w := &l.waits
	reads := &l.reads
	applied := l.applied.Load()
	committed := l.committed.Load()
	leadsOthers := l.leads.Load() && !l.alone
	// Heartbeats do not tell a follower of the entries that it lacks. The answer to a read does.
	lacksEntries := reads.asked != nil && reads.confirmed && reads.index > committed
	awaitsFollowers := leadsOthers && l.lastIndex > committed
	awaitsCommit := lacksEntries || awaitsFollowers

	count(&w.sync, l.writer.saving > 0)
	count(&w.apply, committed > applied && applied == w.applied)
	count(&w.commit, awaitsCommit && committed == w.committed)
	count(&w.read, reads.asked != nil && !reads.confirmed)
	count(&w.led, leadsOthers)
	w.applied = applied
	w.committed = committed
	w.silent = max(w.silent, 1) - 1
}

func (l *Log) duration(ticks uint64) time.Duration { return time.Duration(ticks) * l.opts.TickInterval }

// Waits returns how long work has waited without progress. A follower notices a fault of replication only while a
// ReadIndex waits.
func (l *Log) Waits() health.Waits {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := &l.waits
	return health.Waits{Sync: l.duration(w.sync), Apply: l.duration(w.apply), Replication: l.duration(max(w.commit, w.read))}
}

func (l *Log) timeouts() health.Timeouts {
	return health.Timeouts{Election: l.duration(uint64(l.opts.ElectionTicks)), Request: l.duration(l.props.maxTicks)}
}

// maxElectionStretch bounds the factor by which an election may take longer than its timeout.
const maxElectionStretch = 3

// electionWaitsLocked says whether raft is to miss this tick, so that an election can finish on slow disks. As in etcd,
// the time does not count in which a member saves its vote. A candidate can't see the syncs of its voters, so it gives
// them more time after each election that has failed.
func (l *Log) electionWaitsLocked() bool {
	if l.leader.Load() != raft.None {
		return false
	}
	if l.waits.sync > 0 {
		return true
	}
	count(&l.waits.campaigned, l.rn.BasicStatus().RaftState == raft.StateCandidate)
	elections := max(l.term.Load()-l.appliedTerm.Load(), 1)
	return l.waits.campaigned%min(elections, maxElectionStretch) != 0
}

// handOverIfStalledLocked transfers leadership if package health says so. The other members can't notice a stalled
// disk, because this member keeps sending heartbeats.
func (l *Log) handOverIfStalledLocked() {
	w := &l.waits
	saved, answer := l.othersLocked()
	upToDate := saved >= w.timed
	switch {
	case w.led == 0:
		w.timed = 0
		w.timing = 0
	case !upToDate:
		w.timing++
	case l.lastIndex > w.timed:
		w.timed = l.lastIndex
		w.took = w.timing
		w.timing = 0
	}
	leader := health.Leader{
		Timeouts:       l.timeouts(),
		Waits:          health.Waits{Sync: l.duration(min(w.sync, w.led)), Apply: l.duration(min(w.apply, w.led))},
		LastSync:       l.duration(w.lastSync),
		OthersUpToDate: answer && upToDate,
		OthersSave:     l.duration(max(w.timing, w.took)),
	}
	if !leader.HandsOver() {
		return
	}
	to, _ := l.bestFollowerLocked(recentlyActive)
	if to != raft.None {
		l.opts.Logger.Warn("a disk of this member has stalled, so the member is transferring leadership",
			zap.String("transferee-member-id", fmt.Sprintf("%x", to)),
			zap.Bool("log", w.sync >= uint64(l.opts.ElectionTicks)), zap.Bool("store", w.apply >= l.props.maxTicks))
		w.led = 0 // the new leader has as long to take over
		l.rn.TransferLeader(to)
	}
}

// othersLocked returns the last entry that a quorum has saved without this member, and whether such a quorum answers.
func (l *Log) othersLocked() (saved uint64, answer bool) {
	var matches []uint64
	active := 0
	l.rn.WithProgress(func(id uint64, typ raft.ProgressType, pr tracker.Progress) {
		if typ != raft.ProgressTypePeer || id == l.identity.MemberID {
			return
		}
		matches = append(matches, pr.Match)
		if pr.RecentActive {
			active++
		}
	})
	quorum := len(l.conf.GetVoters())/2 + 1
	if len(matches) < quorum {
		return 0, false
	}
	slices.Sort(matches)
	return matches[len(matches)-quorum], active >= quorum
}

// Resign has a leader send no messages until the others have had the time to elect another one. It is for a leader
// whose network carries heartbeats but loses entries: raft hands over only to a member that has all of them. To raft,
// this is a network that loses messages.
func (l *Log) Resign() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.leads.Load() && l.waits.silent == 0 {
		l.opts.Logger.Warn("large packets between this member and the others are being lost, so this member is giving up leadership. " +
			"Check the network and its MTU")
		l.waits.silent = uint64(l.timeouts().Patience() / l.opts.TickInterval)
	}
}
