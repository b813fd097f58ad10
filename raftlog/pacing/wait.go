// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package pacing

import (
	"context"
	"errors"
	"slices"
	"time"
)

var (
	// ErrBusy says that a proposal has found no room in time.
	ErrBusy = errors.New("pacing: too many large proposals")
	// ErrStopped says that Options.Stopped has ended a wait.
	ErrStopped = errors.New("pacing: stopped")
)

// Admission lets a proposal go to the log's queue. The zero value is that of a proposal that is not paced.
type Admission struct {
	// Waited is 0 if there was room at once.
	Waited time.Duration

	position *position // its own, or that of the large proposal before a small one
	class    *class    // nil for a small proposal
	entered  time.Time
	inFlight int64 // bytes then, with its own
	applied  int64 // Window.appliedBytes then, plus its own if it is large
}

// Admit waits until a proposal of so many bytes has room. Unless it fails, the caller queues the proposal at once, and
// calls Leave with its outcome. Waited is set in any case. Errors: ErrBusy, ErrStopped, and ctx's.
func (w *Window) Admit(ctx context.Context, bytes int64) (Admission, error) {
	asked := w.opts.Clock.Now()
	if bytes <= SmallBytes {
		return Admission{position: w.last.Load(), entered: asked, applied: w.appliedBytes.Load()}, nil
	}
	left := 2 * w.opts.MaxWait
	if deadline, ok := ctx.Deadline(); ok {
		left = min(left, deadline.Sub(asked))
	}
	r := &request{bytes: bytes, overdue: asked.Add(left / 2)}
	r.class, _ = slices.BinarySearch(classLimits[:], bytes)
	var a Admission
	err := w.ask(r)
	if r.answer != nil {
		// The answer comes before the deadline, so the client learns that nothing was written.
		err = w.await(ctx, r, min(left/10*9, w.opts.MaxWait))
		a.Waited = w.opts.Clock.Since(asked)
	}
	if err == nil {
		w.enter(r, &a)
	}
	return a, err
}

// await returns the answer to a request that waits.
func (w *Window) await(ctx context.Context, r *request, longest time.Duration) (err error) {
	timer := w.opts.Clock.NewTimer(longest)
	defer timer.Stop()
	select {
	case err = <-r.answer:
		return err
	case <-timer.Chan():
		err = ErrBusy
	case <-w.opts.Stopped:
		err = ErrStopped
	case <-ctx.Done():
		err = ctx.Err()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.refuseLocked(err, func(other *request) bool { return other == r })
	return <-r.answer // another answer may have come first
}

// enter gives an admitted request its position. Goroutines don't wake in the order of their admission.
func (w *Window) enter(r *request, a *Admission) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.entered[r.class] += r.bytes
	a.position = new(w.entered)
	w.last.Store(a.position)
	a.class = &w.classes[r.class]
	a.entered = w.opts.Clock.Now()
	a.applied = w.appliedBytes.Load() + r.bytes
	for i := range w.classes {
		a.inFlight += w.classes[i].inFlight()
	}
}

// Leave notes that a proposer waits no longer, and why. A nil outcome says that its proposal was applied.
func (w *Window) Leave(a Admission, outcome error) {
	if a.entered.IsZero() {
		return
	}
	t := trip{began: a.entered, took: w.opts.Clock.Since(a.entered), othersBytes: w.appliedBytes.Load() - a.applied}
	w.mu.Lock()
	defer w.mu.Unlock()
	if a.class != nil {
		a.class.awaited--
	}
	if outcome == nil {
		w.appliedLocked(a, t)
	}
	w.admitWaitingLocked()
}

func (w *Window) appliedLocked(a Admission, t trip) {
	if a.position != nil {
		w.passLocked(a.position)
	}
	if !w.overloaded { // or the proposal has waited for the state machine's writes
		w.limit.noteLatency(t)
	}
	if a.class == nil {
		return
	}
	w.limit.applied(t, a.inFlight)
	// A single stall makes either the wait long, or the time in the log.
	if min(a.Waited, t.took) >= w.limit.target() {
		w.refuseOverdueLocked()
	}
}
