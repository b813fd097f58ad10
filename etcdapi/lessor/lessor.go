// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package lessor

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// Errors of a Lessor.
var (
	// ErrNotFound means that a lease was never granted, or is revoked.
	ErrNotFound = errors.New("lessor: lease not found")
	// ErrNotPrimary means that this member does not lead. Only the leader's clock counts.
	ErrNotPrimary = errors.New("lessor: not primary")
	// ErrRefused is returned by a Proposer if a revocation did not enter the log, or had no effect there.
	ErrRefused = errors.New("lessor: revocation refused")
)

// Proposer proposes entries for the lessor in one term of leadership. They must not enter the log in another term.
type Proposer interface {
	// ConfirmLeader returns nil if this member still led after the call began.
	ConfirmLeader(ctx context.Context) error
	// RevokeLease returns when the revocation is applied. It returns nil if the lease does not exist. After any error
	// but ErrRefused, the revocation may still be applied.
	RevokeLease(ctx context.Context, id int64) error
	// CheckpointLeases returns when the remaining times are applied. It may instead clear them, or leave the earlier
	// ones. A time of 0 is always applied. Calls that do not overlap are applied in their order.
	CheckpointLeases(ctx context.Context, checkpoints []*pb.LeaseCheckpoint) error
}

// Lease is a lease as the store has it. Times are in seconds.
type Lease struct {
	ID int64
	// TTL is the granted time to live.
	TTL int64
	// Remaining is the remaining time of the last checkpoint, 0 if there is none.
	Remaining int64
}

// Info is the state of a lease on the primary.
type Info struct {
	// TTL is the granted time to live in seconds.
	TTL int64
	// Left is the time until the deadline. It is negative while the revocation is being proposed.
	Left time.Duration
}

// lease is a Lease with its timers. Lessor.mu guards it.
type lease struct {
	Lease
	expiry     timer // due at the deadline; after that at the next attempt to revoke the lease
	deadline   time.Time
	checkpoint timer

	// recording is not nil while a checkpoint of the lease is being proposed. It is closed after that. uncertain is
	// true if the checkpoint may be in the log although the proposal failed.
	recording chan struct{}
	uncertain bool
	// revoking is not nil as soon as the revocation may be in the log. It is closed if the revocation was not proposed.
	revoking chan struct{}
	// retried is true if a revocation was proposed before the current one. It may still be applied.
	retried bool
	revoked chan struct{} // closed when the lease is gone
}

// left returns the seconds from now to a new deadline after a change of leader.
func (l *lease) left() int64 {
	if l.Remaining > 0 {
		return l.Remaining
	}
	return l.TTL
}

// Lessor has the deadlines of leases. All methods may be called from any goroutine. Only Renew and Close block.
type Lessor struct {
	opts Options

	mu          sync.Mutex
	leases      map[int64]*lease
	expiries    schedule
	checkpoints schedule
	term        *term // nil unless primary

	background sync.WaitGroup
}

// term is one period as primary.
type term struct {
	proposer Proposer
	ctx      context.Context // ended by Demote and Close
	cancel   context.CancelFunc
	wake     chan struct{} // holds a token when the first deadline has become earlier
}

// New returns a lessor without leases. It is not primary.
func New(opts Options) *Lessor {
	opts.setDefaults()
	return &Lessor{opts: opts, leases: make(map[int64]*lease)}
}

// Promote makes the lessor primary. The deadline of each lease is its remaining time plus extend from now. Deadlines
// are spread so that at most three quarters of revokeRate are in one second. p is used until Demote or Close. Promote
// does nothing if the lessor is primary already.
func (le *Lessor) Promote(p Proposer, extend time.Duration) {
	le.mu.Lock()
	defer le.mu.Unlock()
	if le.term != nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	le.term = &term{proposer: p, ctx: ctx, cancel: cancel, wake: make(chan struct{}, 1)}
	now := le.opts.Clock.Now()
	for _, l := range le.leases {
		// The proposals of earlier terms are all applied or lost.
		l.recording, l.uncertain, l.revoking, l.retried = nil, false, nil, false
		le.refresh(l, now, extend)
		le.scheduleCheckpoint(l, now)
	}
	le.spread()
	le.background.Add(1)
	go le.run(le.term)
}

// Limit shortens the time that Promote has added. No lease keeps more than its whole TTL plus extend from now.
func (le *Lessor) Limit(extend time.Duration) {
	le.mu.Lock()
	defer le.mu.Unlock()
	if le.term == nil {
		return
	}
	now := le.opts.Clock.Now()
	for _, l := range le.leases {
		// A checkpoint may be out of date: the proposal that clears it after a renewal may still be on its way.
		if latest := now.Add(extend + seconds(l.TTL)); l.deadline.After(latest) {
			le.setDeadline(l, latest)
		}
	}
	le.spread()
}

// spread moves deadlines apart, so that the leases of any one second can be revoked in time.
func (le *Lessor) spread() {
	perSecond := max(1, 3*le.opts.revokeRate/4)
	if len(le.leases) <= perSecond {
		return
	}
	order := make([]*lease, 0, len(le.leases))
	for _, l := range le.leases {
		order = append(order, l)
	}
	slices.SortFunc(order, func(a, b *lease) int {
		return cmp.Or(a.deadline.Compare(b.deadline), cmp.Compare(a.ID, b.ID))
	})
	for i := perSecond; i < len(order); i++ {
		if earliest := order[i-perSecond].deadline.Add(time.Second); order[i].deadline.Before(earliest) {
			le.setDeadline(order[i], earliest)
		}
	}
}

// Demote removes all deadlines, until the next Promote.
func (le *Lessor) Demote() {
	le.mu.Lock()
	defer le.mu.Unlock()
	le.demoteLocked()
}

// Reset removes all leases, because a snapshot has replaced the store. The new leases follow by Restore. Reset also
// demotes the lessor: a leader never gets a snapshot.
func (le *Lessor) Reset() {
	le.mu.Lock()
	defer le.mu.Unlock()
	le.demoteLocked()
	clear(le.leases)
}

func (le *Lessor) demoteLocked() {
	if le.term == nil {
		return
	}
	le.term.cancel()
	le.term = nil
	le.expiries.clear()
	le.checkpoints.clear()
}

// Close demotes the lessor and waits for its background work.
func (le *Lessor) Close() {
	le.Demote()
	le.background.Wait()
}

// Granted adds a lease that was just granted.
func (le *Lessor) Granted(l Lease) {
	le.opts.Metrics.Granted.Inc()
	le.opts.Metrics.TTL.Observe(float64(l.TTL))
	le.Restore(l)
}

// Restore adds a lease that the store has. A lease that exists already keeps its deadline.
func (le *Lessor) Restore(granted Lease) {
	le.mu.Lock()
	defer le.mu.Unlock()
	if le.leases[granted.ID] != nil {
		return
	}
	l := &lease{Lease: granted, revoked: make(chan struct{})}
	l.expiry = timer{lease: l, index: -1}
	l.checkpoint = timer{lease: l, index: -1}
	le.leases[l.ID] = l
	if le.term != nil {
		now := le.opts.Clock.Now()
		le.refresh(l, now, 0)
		le.scheduleCheckpoint(l, now)
	}
}

// Revoked removes a lease that the store no longer has.
func (le *Lessor) Revoked(id int64) {
	le.mu.Lock()
	defer le.mu.Unlock()
	l := le.leases[id]
	if l == nil {
		return
	}
	le.opts.Metrics.Revoked.Inc()
	delete(le.leases, id)
	le.expiries.remove(&l.expiry)
	le.checkpoints.remove(&l.checkpoint)
	close(l.revoked)
}

// Checkpointed notes a remaining time, in seconds, that the store has recorded. It does not change the current
// deadline.
func (le *Lessor) Checkpointed(id, remaining int64) {
	le.mu.Lock()
	defer le.mu.Unlock()
	l := le.leases[id]
	if l == nil {
		return
	}
	l.Remaining = remaining
	if le.term != nil {
		le.scheduleCheckpoint(l, le.opts.Clock.Now())
	}
}

// refresh gives l a new deadline.
func (le *Lessor) refresh(l *lease, now time.Time, extend time.Duration) {
	le.setDeadline(l, now.Add(extend+seconds(l.left())))
}

func (le *Lessor) setDeadline(l *lease, deadline time.Time) {
	l.deadline = deadline
	le.setTimer(&le.expiries, &l.expiry, deadline)
}

// setTimer sets a timer. It wakes the sweeper if the timer is now the first of its schedule.
func (le *Lessor) setTimer(s *schedule, t *timer, due time.Time) {
	s.set(t, due)
	if s.first() != t {
		return
	}
	select {
	case le.term.wake <- struct{}{}:
	default: // the sweeper has not taken the last token yet
	}
}

// seconds converts n seconds to a Duration without overflow. The largest TTL is 285 years, just below the largest
// Duration.
func seconds(n int64) time.Duration {
	const most = int64((1<<63 - 1) / time.Second)
	return time.Duration(min(n, most)) * time.Second
}
