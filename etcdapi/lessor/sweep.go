// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package lessor

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"
)

// stallTolerance is how late the sweeper may wake up. A longer delay counts as a stall of the process.
const stallTolerance = time.Second

// stallCheck is how often the sweeper wakes up while there are timers, to notice stalls of the process.
const stallCheck = 500 * time.Millisecond

// run sweeps when a timer is due, but at most once per sweepInterval.
func (le *Lessor) run(t *term) {
	defer le.background.Done()
	clock := le.opts.Clock
	var jobs sync.WaitGroup
	defer jobs.Wait()
	revoking, recording := newJob(&jobs), newJob(&jobs)

	wake := clock.Now() // when the timer is due; zero if there is none
	timer := clock.NewTimer(0)
	defer func() { timer.Stop() }()
	for swept := wake.Add(-sweepInterval); ; {
		select {
		case <-timer.Chan():
		case <-t.wake:
		case <-t.ctx.Done():
			return
		}
		timer.Stop()
		now := clock.Now()
		if late := now.Sub(wake); !wake.IsZero() && late >= stallTolerance {
			le.postpone(t, late)
		}
		next, ok := le.nextDue(t)
		if ok && !next.After(now) && now.Sub(swept) >= sweepInterval {
			swept = now
			revoking.start(func() { le.revoke(t, le.expired(t, now)) })
			recording.start(func() { le.checkpointDue(t) })
		}
		if wake = (time.Time{}); ok {
			wake = now.Add(stallCheck)
			if earliest := swept.Add(sweepInterval); next.Before(wake) && earliest.Before(wake) {
				wake = latest(next, earliest)
			}
			timer = clock.NewTimer(wake.Sub(now))
		}
	}
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// postpone moves the deadlines of a term by the time of a stall, in which the process could not renew leases. Leases
// whose revocation is being proposed are not moved.
func (le *Lessor) postpone(t *term, by time.Duration) {
	le.mu.Lock()
	defer le.mu.Unlock()
	if le.term != t {
		return
	}
	le.opts.Logger.Warn("the process stalled, so the leases are being extended",
		zap.Duration("by", by), zap.Int("leases", len(le.leases)))
	for _, l := range le.leases {
		if l.revoking == nil {
			le.setDeadline(l, l.deadline.Add(by))
		}
	}
}

// job is work that one goroutine does at a time, while at most one other waits for its turn.
type job struct {
	all     *sync.WaitGroup
	turn    sync.Mutex
	waiting chan struct{} // holds a token while a goroutine waits
}

func newJob(all *sync.WaitGroup) *job { return &job{all: all, waiting: make(chan struct{}, 1)} }

// start begins the work when the last work has ended, unless other work waits for that already.
func (j *job) start(work func()) {
	select {
	case j.waiting <- struct{}{}:
	default:
		return
	}
	j.all.Go(func() {
		j.turn.Lock()
		defer j.turn.Unlock()
		<-j.waiting
		work()
	})
}

// nextDue returns when the first timer is due.
func (le *Lessor) nextDue(t *term) (due time.Time, ok bool) {
	le.mu.Lock()
	defer le.mu.Unlock()
	if le.term != t {
		return time.Time{}, false
	}
	if first := le.expiries.first(); first != nil {
		due, ok = first.due, true
	}
	if first := le.checkpoints.first(); first != nil && (!ok || first.due.Before(due)) {
		due, ok = first.due, true
	}
	return due, ok
}

// expired returns the leases whose deadline had passed at a moment, up to the budget of one sweep. They are due again
// after RetryInterval. The moment is that of the last check for a stall, since the process may have stalled again.
func (le *Lessor) expired(t *term, now time.Time) []int64 {
	le.mu.Lock()
	defer le.mu.Unlock()
	if le.term != t {
		return nil
	}
	var ids []int64
	for budget := le.opts.sweepBudget(); len(ids) < budget; {
		first := le.expiries.first()
		if first == nil || now.Before(first.due) {
			break
		}
		l := first.lease
		l.retried = l.revoking != nil
		if !l.retried {
			l.revoking = make(chan struct{})
		}
		ids = append(ids, l.ID)
		le.expiries.set(first, le.opts.Clock.Now().Add(le.opts.RetryInterval))
	}
	return ids
}

// revoke proposes the revocation of ids, maxPending at a time, and waits.
func (le *Lessor) revoke(t *term, ids []int64) {
	if len(ids) == 0 {
		return
	}
	lg := le.opts.Logger
	// A leader that was disconnected or stalled may not know that another member leads.
	if err := t.proposer.ConfirmLeader(t.ctx); err != nil {
		if t.ctx.Err() == nil {
			lg.Warn("not revoking expired leases, because this member cannot confirm that it is still the leader",
				zap.Int("leases", len(ids)), zap.Error(err))
		}
		le.spare(t, ids)
		return
	}
	slots := make(chan struct{}, le.opts.maxPending)
	var pending sync.WaitGroup
	defer pending.Wait()
	for _, id := range ids {
		select {
		case slots <- struct{}{}:
		case <-t.ctx.Done():
			return
		}
		pending.Add(1)
		go func() {
			defer pending.Done()
			defer func() { <-slots }()
			err := t.proposer.RevokeLease(t.ctx, id)
			if errors.Is(err, ErrRefused) {
				le.spare(t, []int64{id})
			}
			switch {
			case err == nil:
				le.opts.Metrics.Expired.Inc()
			case t.ctx.Err() == nil:
				lg.Warn("failed to revoke lease",
					zap.String("lease-id", fmt.Sprintf("%016x", id)), zap.Error(err))
			}
		}()
	}
}

// spare allows leases to be renewed again whose revocation was never proposed.
func (le *Lessor) spare(t *term, ids []int64) {
	le.mu.Lock()
	defer le.mu.Unlock()
	if le.term != t {
		return
	}
	for _, id := range ids {
		if l := le.leases[id]; l != nil && l.revoking != nil && !l.retried {
			close(l.revoking)
			l.revoking = nil
		}
	}
}
