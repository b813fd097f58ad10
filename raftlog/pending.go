// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"go.etcd.io/raft/v3/raftpb"
)

// waiter is the place where a proposer waits, with its proposal. It is sent exactly one outcome, unless it was
// cancelled before.
type waiter struct {
	c     chan Outcome
	id    uint64
	entry *raftpb.Entry
	seq   uint64 // order of arrival
	last  uint64 // the last tick at which it may wait
	// term is the only term in which the proposal can enter the log. It is 0 until the proposal is given to raft.
	term uint64
	only uint64 // the proposal's
	more bool   // the proposal's
}

// endedBy returns the error of a proposal that was given up for a cause. The waiter must not be registered any more.
func (w *waiter) endedBy(cause error) error {
	if w.term == 0 && errors.Is(cause, context.DeadlineExceeded) {
		return ErrNotProposed
	}
	return cause
}

var waiters = sync.Pool{New: func() any { return &waiter{c: make(chan Outcome, 1)} }}

// recycle returns a waiter to the pool. No outcome may be sent to it any more.
func recycle(w *waiter) {
	*w = waiter{c: w.c}
	waiters.Put(w)
}

// proposal is a proposal that has not entered the log. Its waiter may have been recycled. So the waiter is read only
// under the lock of proposals, and only while it is still registered for the id.
type proposal struct {
	id uint64
	// entry has a Term and an Index if it is a change of membership: the term and the last applied entry when it was
	// requested. It may enter the log in this term only, and as the next change after that entry. raft then sets both
	// fields to those of the log.
	entry *raftpb.Entry
	only  uint64 // the only term in which this member may propose it; 0: any term, any member
	more  bool   // the next proposal is given to raft in the same message
	w     *waiter
	// urgent proposals are queued before all others. A proposal that is re-proposed after the loss of a leader is no
	// longer urgent.
	urgent bool
	// deferrable proposals may wait in the queue for others.
	deferrable bool
}

// urgentShare is the factor by which urgent proposals may exceed the bounds.
const urgentShare = 2

// proposals holds the queue of proposals for raft, and the waiters of all proposals until these are applied.
type proposals struct {
	maxCount int
	maxBytes uint64
	maxTicks uint64 // that a proposal may wait

	mu      sync.Mutex
	queue   []proposal
	spare   []proposal // memory of an earlier queue, for reuse
	bytes   uint64     // payload of queue
	waiters map[uint64]*waiter
	seq     uint64
	ticks   uint64 // until now
	closed  error
	group   heldGroup
}

func newProposals(opts *Options) *proposals {
	return &proposals{
		maxCount: opts.maxPendingProposals,
		maxBytes: opts.maxPendingBytes,
		maxTicks: uint64(opts.ProposalTimeout/opts.TickInterval) + 1,
		waiters:  make(map[uint64]*waiter),
	}
}

// add queues all proposals, in direct succession, or none of them. Each waiter will be sent the outcome of its
// proposal. An urgent proposal must come alone.
func (p *proposals) add(all ...proposal) error {
	var size uint64
	for _, q := range all {
		size += uint64(len(q.entry.Data))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	at, maxCount, maxBytes := len(p.queue), p.maxCount, p.maxBytes
	if all[0].urgent {
		for at = 0; at < len(p.queue) && p.queue[at].urgent; at++ {
		}
		maxCount, maxBytes = urgentShare*maxCount, urgentShare*maxBytes
	}
	switch {
	case p.closed != nil:
		return p.closed
	case len(p.queue) >= maxCount || len(p.queue) > 0 && p.bytes+size > maxBytes:
		return ErrTooManyRequests
	case slices.ContainsFunc(all, func(q proposal) bool { return p.waiters[q.id] != nil }):
		return ErrDuplicateID
	}
	for _, q := range all {
		p.seq++
		w := q.w
		w.id, w.entry, w.only, w.more, w.seq, w.last = q.id, q.entry, q.only, q.more, p.seq, p.ticks+p.maxTicks
		p.waiters[q.id] = w
	}
	p.group.add(all[0], len(p.queue))
	p.queue = slices.Insert(p.queue, at, all...)
	p.bytes += size
	return nil
}

// take removes proposals from the front of the queue, to be given to raft in term. It takes up to maxCount proposals
// and maxBytes of payload, but at least one proposal together with those that share its message. The caller must return
// the result by giveBack.
func (p *proposals) take(maxCount int, maxBytes, term uint64) []proposal {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.group.holds() {
		return nil
	}
	var n int
	var bytes uint64
	for n < len(p.queue) {
		size := uint64(len(p.queue[n].entry.Data))
		if n > 0 && !p.queue[n-1].more && (n >= maxCount || bytes+size > maxBytes) {
			break
		}
		bytes += size
		p.queue[n].w.term = term
		n++
	}
	if n == 0 {
		return nil
	}
	p.bytes -= bytes
	taken := p.queue[:n:n]
	p.queue = append(p.spare, p.queue[n:]...)
	p.spare = nil
	return taken
}

// giveBack lets the queue reuse the memory of taken.
func (p *proposals) giveBack(taken []proposal) {
	clear(taken)
	p.mu.Lock()
	p.spare = taken[:0]
	p.mu.Unlock()
}

// putBack puts proposals that raft refused back to the front of the queue.
func (p *proposals) putBack(taken []proposal) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var again []*waiter
	for _, q := range taken {
		if w := p.waiters[q.id]; w == q.w && w != nil {
			again = append(again, w)
		}
	}
	p.requeueLocked(again)
}

// requeueLocked puts proposals at the front of the queue, in order. The queue may exceed its bounds, because these
// proposals were accepted before.
func (p *proposals) requeueLocked(again []*waiter) {
	queue := make([]proposal, 0, len(again)+len(p.queue))
	for _, w := range again {
		// A new entry: raft and the transport may still hold the old one. They don't modify it.
		w.entry = &raftpb.Entry{Type: w.entry.Type, Term: w.entry.Term, Index: w.entry.Index, Data: w.entry.Data}
		w.term = 0
		queue = append(queue, proposal{id: w.id, entry: w.entry, only: w.only, more: w.more, w: w})
		p.bytes += uint64(len(w.entry.Data))
	}
	p.queue = append(queue, p.queue...)
	p.group.release()
}

// expire queues again the proposals that can never be committed any more, and returns their number. These are the
// proposals that were given to raft in a term before applied, the term of an entry that this member has applied.
//
// A proposal enters the log in the term in which it was given to raft, or never, and terms do not fall along the log. A
// committed proposal of an earlier term would therefore be applied here already, and its result delivered. Proposals
// that may enter the log in one term only get an error instead.
func (p *proposals) expire(applied uint64) int {
	p.mu.Lock()
	again := p.enteredLocked(applied - 1)
	var void []*waiter
	again = slices.DeleteFunc(again, func(w *waiter) bool {
		bound := w.only != 0 || isChange(w.entry)
		if bound {
			delete(p.waiters, w.id)
			void = append(void, w)
		}
		return bound
	})
	if len(again) > 0 {
		p.requeueLocked(again)
	}
	p.mu.Unlock()
	for _, w := range void {
		err := ErrNotLeader
		if isChange(w.entry) {
			err = ErrLeaderChanged
		}
		w.c <- Outcome{Err: err}
	}
	return len(again)
}

// decline fails the change of membership e, which the leader has declined. A change with the same id that was requested
// after another entry is a later attempt.
func (p *proposals) decline(id uint64, e *raftpb.Entry) {
	p.mu.Lock()
	w := p.waiters[id]
	if w == nil || w.term == 0 || w.entry.GetTerm() != e.GetTerm() || w.entry.GetIndex() != e.GetIndex() {
		p.mu.Unlock()
		return
	}
	delete(p.waiters, id)
	p.mu.Unlock()
	w.c <- Outcome{Err: ErrConfChangePending}
}

// enteredLocked returns the proposals that were given to raft in terms up to term, in order.
func (p *proposals) enteredLocked(term uint64) []*waiter {
	var found []*waiter
	for _, w := range p.waiters {
		if w.term != 0 && w.term <= term {
			found = append(found, w)
		}
	}
	slices.SortFunc(found, func(a, b *waiter) int { return cmp.Compare(a.seq, b.seq) })
	return found
}

// failEntered fails, with err, the proposals that were given to raft in terms up to term. Some of them may have been
// applied.
func (p *proposals) failEntered(term uint64, err error) {
	p.mu.Lock()
	found := p.enteredLocked(term)
	for _, w := range found {
		delete(p.waiters, w.id)
	}
	p.mu.Unlock()
	for _, w := range found {
		w.c <- Outcome{Err: err}
	}
}

// tick fails the proposals that have waited for too long. A timer for each proposal would cost more.
func (p *proposals) tick() {
	p.mu.Lock()
	p.ticks++
	var late []*waiter
	for id, w := range p.waiters {
		if w.last < p.ticks {
			delete(p.waiters, id)
			late = append(late, w)
		}
	}
	if len(late) > 0 {
		p.queue = slices.DeleteFunc(p.queue, func(q proposal) bool {
			if p.waiters[q.id] != nil {
				return false
			}
			p.bytes -= uint64(len(q.entry.Data))
			return true
		})
	}
	p.mu.Unlock()
	for _, w := range late {
		w.c <- Outcome{Err: w.endedBy(context.DeadlineExceeded)}
	}
}

// queued returns the number of proposals that are ready to be given to raft.
func (p *proposals) queued() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.group.holds() {
		return 0
	}
	return len(p.queue)
}

// pending returns the number of proposals whose proposers wait.
func (p *proposals) pending() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.waiters)
}

// cancel removes id's waiter, so that no outcome is sent to it. It returns false if an outcome was sent, or will be at
// once.
func (p *proposals) cancel(id uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.waiters[id] == nil {
		return false
	}
	delete(p.waiters, id)
	if i := slices.IndexFunc(p.queue, func(q proposal) bool { return q.id == id }); i >= 0 {
		p.bytes -= uint64(len(p.queue[i].entry.Data))
		p.queue = slices.Delete(p.queue, i, i+1)
	}
	return true
}

// awaited says whether a proposer waits for the outcome of id.
func (p *proposals) awaited(id uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.waiters[id] != nil
}

// deliver hands results to their waiters.
func (p *proposals) deliver(results []Result) {
	var some [16]*waiter
	found := append(some[:0], make([]*waiter, len(results))...)
	p.mu.Lock()
	for i, r := range results {
		if w := p.waiters[r.ID]; w != nil {
			found[i] = w
			delete(p.waiters, r.ID)
		}
	}
	p.mu.Unlock()
	for i, w := range found {
		if w != nil {
			w.c <- Outcome{Value: results[i].Value}
		}
	}
}

// fail hands err to the waiter of id, if there is one.
func (p *proposals) fail(id uint64, err error) {
	p.mu.Lock()
	w := p.waiters[id]
	delete(p.waiters, id)
	p.mu.Unlock()
	if w != nil {
		w.c <- Outcome{Err: err}
	}
}

// close refuses new proposals with err.
func (p *proposals) close(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed == nil {
		p.closed = err
	}
}

// abandon fails all waiting proposals with err and refuses new proposals.
func (p *proposals) abandon(err error) {
	p.close(err)
	p.mu.Lock()
	left := p.waiters
	p.waiters, p.queue, p.bytes = make(map[uint64]*waiter), nil, 0
	p.mu.Unlock()
	for _, w := range left {
		w.c <- Outcome{Err: err}
	}
}
