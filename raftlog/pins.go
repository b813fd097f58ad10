// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
	"go.uber.org/zap"
)

// pin keeps the entries that the receiver of a snapshot lacks, in the WAL. Otherwise a busy leader would drop them
// before a large snapshot is installed, and would have to send another, and so on.
type pin struct {
	of    *transfer
	index uint64 // the receiver needs the entries after it
	idle  uint64 // ticks since the transfer ended, or since the receiver last took an entry before the tail
}

func newPin(t *transfer) *pin { return &pin{of: t, index: t.index} }

const (
	// installBytesPerSecond is the speed of the slowest installation that a pin allows for. Until then even a receiver
	// that has caught up keeps its pin: it takes entries while it installs, but only until its backlog is full.
	installBytesPerSecond = 2_000_000
	// pinPatience is the further time for a receiver that lags and answers heartbeats.
	pinPatience = 5 * time.Minute
)

// tickPinsLocked moves the pins with their receivers, and ends those that are of no more use.
func (l *Log) tickPinsLocked() {
	pins := l.transfers.pins
	maps.DeleteFunc(pins, func(id uint64, _ *pin) bool { return !l.leads.Load() || !isMember(l.conf, id) })
	l.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		p := pins[id]
		if p == nil || p.of == l.transfers.byMember[id] {
			return // the transport ends a transfer that stalls
		}
		catchesUp := p.index < min(pr.Match, l.whole.beforeTail)
		count(&p.idle, !catchesUp)
		p.index = max(p.index, pr.Match)
		overdue := l.duration(p.idle) - time.Duration(p.of.bytes/installBytesPerSecond)*time.Second
		switch {
		case overdue < 0:
		case pr.Match >= max(p.index, l.whole.beforeTail):
			delete(pins, id)
		case l.active[id] == 0:
			l.giveUpLocked(id, "that member does not answer. Start it, or remove it from the cluster")
		case overdue > pinPatience:
			l.giveUpLocked(id, "that member does not accept entries. Check its server log and its disk")
		}
	})
	l.forgetUnpinnedLocked()
}

// giveUpLocked ends the pin of a member that has not caught up. A later transfer that is under way gets its own.
func (l *Log) giveUpLocked(member uint64, reason string) {
	s := &l.transfers
	p := s.pins[member]
	l.opts.Logger.Warn("no longer keeping the raft entries that a member needs to catch up after its snapshot, so that member may need "+
		"another snapshot",
		zap.String("remote-peer-id", fmt.Sprintf("%x", member)), zap.Uint64("first-index", p.index+1), zap.String("reason", reason))
	delete(s.pins, member)
	if t := s.byMember[member]; t != nil && t != p.of {
		s.pins[member] = newPin(t)
	}
}

// giveUpBeforeLocked ends the pins of the members that lack an entry.
func (l *Log) giveUpBeforeLocked(index uint64, reason string) {
	pins := l.transfers.pins
	for member := range pins {
		for pins[member] != nil && pins[member].index < index {
			l.giveUpLocked(member, reason)
		}
	}
}

// unpinnedLocked returns the last entry that neither the tail nor a pin keeps.
func (l *Log) unpinnedLocked() uint64 {
	last := l.whole.beforeTail
	for _, p := range l.transfers.pins {
		last = min(last, p.index)
	}
	return last
}

// forgetUnpinnedLocked forgets the evicted entries that nothing keeps. Pinned entries that the WAL lacks must fit into
// the backlog, together with a full tail.
func (l *Log) forgetUnpinnedLocked() {
	w := &l.whole
	entries, bytes := l.opts.SnapshotCatchUpEntries, l.opts.SnapshotCatchUpBytes
	for _, p := range slices.Backward(w.piecesBefore(min(w.firstInWAL, w.beforeTail+1))) {
		entries += p.last - p.first + 1
		bytes += p.bytes
		if entries > l.opts.backlogEntries || bytes > l.opts.BacklogBytes {
			l.giveUpBeforeLocked(min(p.last, w.beforeTail), "the disk of this member's WAL is nearly full. Free some space on it")
			break
		}
	}
	w.forget(l.unpinnedLocked())
}
