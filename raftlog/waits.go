// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"fmt"
	"time"

	"go.etcd.io/raft/v3"
	"go.uber.org/zap"

	"keelson.io/keelson/internal/health"
)

// waits counts the ticks for which work has waited without progress. Ticks, unlike a clock, stand still while the
// process does. Guarded by Log.mu.
type waits struct {
	sync, apply, commit, read uint64

	applied, committed uint64 // at the last tick
	led                uint64 // ticks since this member came to lead others, or last tried to hand over
	unsaved            uint64 // the last entry when the running sync began
	outrun             bool   // see health.Leader
	silent             uint64 // ticks that are left of a Resign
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

// handOverIfStalledLocked transfers leadership if package health says so. The other members can't notice a stalled
// disk, because this member keeps sending heartbeats.
func (l *Log) handOverIfStalledLocked() {
	w := &l.waits
	syncing := min(w.sync, w.led)
	if syncing <= 1 {
		w.unsaved = l.lastIndex
		w.outrun = false
	} else if syncing <= uint64(l.opts.ElectionTicks) {
		_, saved := l.bestFollowerLocked(recentlyActive)
		w.outrun = w.outrun || saved >= w.unsaved
	}
	asLeader := health.Waits{Sync: l.duration(syncing), Apply: l.duration(min(w.apply, w.led))}
	leader := health.Leader{Timeouts: l.timeouts(), Waits: asLeader, Outrun: w.outrun}
	if !leader.HandsOver() {
		return
	}
	to, _ := l.bestFollowerLocked(recentlyActive)
	if to != raft.None {
		l.opts.Logger.Warn("a disk stalls; transferring leadership", zap.String("transferee-member-id", fmt.Sprintf("%x", to)),
			zap.Bool("log", w.sync >= uint64(l.opts.ElectionTicks)), zap.Bool("store", w.apply >= l.props.maxTicks))
		w.led = 0 // the new leader has as long to take over
		l.rn.TransferLeader(to)
	}
}

// Resign has a leader send no messages until the others have had the time to elect another one. It is for a leader
// whose network carries heartbeats but loses entries: raft hands over only to a member that has all of them. To raft,
// this is a network that loses messages.
func (l *Log) Resign() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.leads.Load() && l.waits.silent == 0 {
		l.opts.Logger.Warn("check the network and its MTU: large packets between this member and the others are lost; leaving leadership to them")
		l.waits.silent = uint64(l.timeouts().Patience() / l.opts.TickInterval)
	}
}
