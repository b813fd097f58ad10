// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"go.etcd.io/raft/v3"
)

// ReadIndex returns when a read of the local state machine is linearizable, that is when all entries acknowledged by
// any member before the call are applied here.
//
// A member without others need not ask: this is always the case once it is ready (see updateLocalReadsLocked).
// Otherwise the log asks the leader, once for all waiting calls. Without a leader ReadIndex waits until there is a
// leader. Errors: ctx's, ErrStopped.
//
// A learner's read may be stale if the only voter has just restarted: until it has applied an entry of its own term,
// raft answers other members with the commit index from disk, which lags.
func (l *Log) ReadIndex(ctx context.Context) error {
	if l.localReads.Load() {
		return nil
	}
	l.mu.Lock()
	if l.dead {
		l.mu.Unlock()
		return l.readFailed(ErrStopped)
	}
	if l.localReads.Load() {
		// Local reads became possible after the first check. Reads that waited then have been finished.
		l.mu.Unlock()
		return nil
	}
	b := l.reads.joinLocked(l)
	l.advanceLocked()
	l.unlockAndWake()
	select {
	case <-b.done:
		if b.err != nil {
			return l.readFailed(b.err)
		}
		return nil
	case <-ctx.Done():
		if err := ctx.Err(); errors.Is(err, context.Canceled) {
			return err // the client does not wait any longer, which is no failure
		}
		return l.readFailed(ctx.Err())
	}
}

func (l *Log) readFailed(err error) error {
	if l.opts.Events.ReadIndexFailed != nil {
		l.opts.Events.ReadIndexFailed(err)
	}
	return err
}

// readRetryTime is the time in which a leader must confirm a read. The log then asks again.
const readRetryTime = 500 * time.Millisecond

// readBatch is a set of reads that wait for the same confirmation.
type readBatch struct {
	done chan struct{}
	err  error
	tell []chan<- error // buffered; also receive err
}

func newReadBatch() *readBatch { return &readBatch{done: make(chan struct{})} }

func (b *readBatch) finish(err error) {
	if b != nil {
		b.err = err
		close(b.done)
		for _, c := range b.tell {
			c <- err
		}
	}
}

// readQueue batches linearizable reads. The batch asked waits for the leader's answer. The batch next holds later
// reads, which need a request of their own. Guarded by Log.mu.
type readQueue struct {
	asked, next *readBatch
	contexts    map[string]bool // of all requests for asked
	confirmed   bool            // the leader has sent asked's index
	index       uint64
	ticks       int    // since the last request
	seq         uint64 // makes contexts unique; starts at random, to differ from other runs
}

// joinLocked adds a read to the next batch, and asks the leader at once if no request is pending.
func (q *readQueue) joinLocked(l *Log) *readBatch {
	if q.next == nil {
		q.next = newReadBatch()
	}
	b := q.next
	if q.asked == nil {
		q.startLocked(l)
	}
	return b
}

// startLocked asks the leader to confirm the reads of next, if there are any.
func (q *readQueue) startLocked(l *Log) {
	q.asked, q.next = q.next, nil
	q.confirmed, q.contexts = false, make(map[string]bool)
	if q.asked != nil {
		q.askLocked(l)
	}
}

// askLocked sends a request to the leader. Without a leader raft drops the request; it is sent again when there is a
// leader.
func (q *readQueue) askLocked(l *Log) {
	q.ticks = 0
	if l.leader.Load() == raft.None {
		return
	}
	q.seq++
	var rctx [16]byte
	binary.BigEndian.PutUint64(rctx[:8], l.identity.MemberID)
	binary.BigEndian.PutUint64(rctx[8:], q.seq)
	q.contexts[string(rctx[:])] = true
	l.rn.ReadIndex(rctx[:])
}

// confirmedLocked records the leader's answer. Answers to requests of an earlier batch are ignored.
func (q *readQueue) confirmedLocked(l *Log, rs raft.ReadState) {
	if q.asked == nil || q.confirmed || !q.contexts[string(rs.RequestCtx)] {
		return
	}
	q.confirmed, q.index, l.waits.read = true, rs.Index, 0
	q.appliedLocked(l)
}

// appliedLocked finishes the batch whose index is applied. The only voter must also have applied an entry of its own
// term. Before that, raft answers it with the commit index from disk, which lags behind the entries acknowledged before
// a restart.
func (q *readQueue) appliedLocked(l *Log) {
	ready := !l.alone || l.appliedTerm.Load() == l.term.Load()
	if q.asked != nil && q.confirmed && ready && l.applied.Load() >= q.index {
		q.asked.finish(nil)
		q.startLocked(l)
	}
}

// leaderChangedLocked asks the new leader, because the request may have been lost with the old leader.
func (q *readQueue) leaderChangedLocked(l *Log) {
	if q.asked != nil && !q.confirmed {
		q.askLocked(l)
	}
}

// tickLocked repeats the request when the answer is late.
func (q *readQueue) tickLocked(l *Log) {
	if q.asked == nil || q.confirmed {
		return
	}
	q.ticks++
	if time.Duration(q.ticks)*l.opts.TickInterval < readRetryTime {
		return
	}
	if l.opts.Events.ReadIndexSlow != nil && l.leader.Load() != raft.None {
		l.opts.Events.ReadIndexSlow()
	}
	q.askLocked(l)
}

// finishAllLocked finishes all reads.
func (q *readQueue) finishAllLocked(err error) {
	q.asked.finish(err)
	q.next.finish(err)
	q.asked, q.next = nil, nil
}

// updateLocalReadsLocked decides whether reads can skip the request to the leader. A member without others acknowledges
// entries only after applying them. Some that were acknowledged before may still be unapplied here: by this member
// before a restart, or by members that have left. The latter are committed when the configuration changes.
//
// A learner rules out local reads. It may apply an entry, even its own promotion, earlier than the only voter.
func (l *Log) updateLocalReadsLocked() {
	local := l.leadsAloneLocked() && !hasOthers(l.conf) && l.applied.Load() >= l.confCommit
	if local == l.localReads.Load() {
		return
	}
	l.localReads.Store(local)
	if local {
		l.reads.finishAllLocked(nil)
	}
}

// leadsAloneLocked says that this member leads as the only voter, and has applied an entry of its own term.
func (l *Log) leadsAloneLocked() bool {
	return l.alone && l.leads.Load() && l.appliedTerm.Load() == l.term.Load()
}
