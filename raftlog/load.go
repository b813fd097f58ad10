// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"go.uber.org/zap"
)

// piecesAhead bounds the pieces that are read for a member and that it has not acknowledged.
const piecesAhead = 8

// wantedLocked returns the pieces that members get next.
func (l *Log) wantedLocked() (wanted []*piece) {
	if !l.leads.Load() {
		return nil
	}
	l.rn.WithProgress(func(_ uint64, _ raft.ProgressType, pr tracker.Progress) {
		next := pr.Match + 1
		if pr.State == tracker.StateProbe {
			next = pr.Next
		}
		pieces := l.whole.piecesFrom(next)
		wanted = append(wanted, pieces[:min(len(pieces), piecesAhead)]...)
	})
	return wanted
}

// loadLocked frees the pieces that members have got. It reads the next ones in the background, and has raft send them.
func (l *Log) loadLocked() {
	w := &l.whole
	w.missed = false
	if w.loading {
		return
	}
	wanted := l.wantedLocked()
	for _, p := range w.wanted {
		if p.first >= w.firstInWAL && !slices.Contains(wanted, p) {
			p.entries = nil
		}
	}
	w.wanted = wanted
	unread := sealUnread(wanted)
	if len(unread) == 0 {
		return
	}
	w.loading = true
	l.background(func() {
		l.load(unread)
		l.mu.Lock()
		if l.dead {
			l.mu.Unlock()
			return
		}
		w.loading = false
		// raft asks again when the member answers a heartbeat. The cluster may need that member for its quorum.
		l.stepLocalLocked(&raftpb.Message{Type: raftpb.MsgBeat.Enum(), From: new(raft.LocalAppendThread)})
		l.advanceLocked()
		l.unlockAndWake()
	})
}

// beforePurge reads the evicted entries that the WAL is about to lose, as far as they fit into memory. A member that
// lags would otherwise need a snapshot, and if this disk is nearly full, that member's may have no room for it.
func (l *Log) beforePurge(firstInWAL uint64) {
	l.mu.Lock()
	l.whole.firstInWAL = max(l.whole.firstInWAL, firstInWAL)
	l.forgetUnpinnedLocked()
	unread := sealUnread(l.whole.piecesBefore(firstInWAL))
	l.mu.Unlock()
	l.load(unread)
}

// sealUnread seals and returns the pieces that only the WAL has.
func sealUnread(pieces []*piece) (unread []*piece) {
	for _, p := range pieces {
		if p.entries == nil && !slices.Contains(unread, p) {
			p.sealed = true
			unread = append(unread, p)
		}
	}
	return unread
}

// load reads sealed pieces into memory. If one can't be read, the log begins after it.
func (l *Log) load(pieces []*piece) {
	for _, p := range pieces {
		entries, err := l.readEvicted(p.fingerprint)
		l.mu.Lock()
		switch {
		case p.entries != nil || p.last <= l.whole.start: // a purge has overtaken the read
		case err == nil:
			p.entries = entries
		default:
			l.opts.Logger.Warn("cannot read entries from the WAL, so a member that needs them will get a snapshot instead",
				zap.Uint64("first-index", p.first), zap.Error(err))
			l.giveUpBeforeLocked(p.last, "the WAL cannot be read. Check this member's disk")
			l.whole.forget(p.last)
		}
		l.mu.Unlock()
	}
}

// readEvicted reads entries, and checks that they are those which were applied: another member would take any for true.
func (l *Log) readEvicted(want fingerprint) ([]*raftpb.Entry, error) {
	entries, err := l.storage.ReadCommitted(want.first, want.last, want.term, l.opts.Events.ClosingSegment)
	if err != nil {
		return nil, err
	}
	var got fingerprint
	for _, e := range entries {
		got.add(e)
	}
	if got != want {
		return nil, fmt.Errorf("the WAL's entries %d to %d differ from those that were applied", want.first, want.last)
	}
	return entries, nil
}
