// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package pacing

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jonboulle/clockwork"
)

// SmallBytes is the size up to which a proposal needs no room in the window.
const SmallBytes = 4 << 10

// classLimits are the largest sizes of all classes but the last. The first class has the Pods.
var classLimits = [...]int64{32 << 10, 256 << 10}

const classCount = len(classLimits) + 1

// overloadedBytes is the limit of the first class while the state machine is overloaded. The others have no room then.
const overloadedBytes = 128 << 10

// class has the proposals of similar size.
type class struct {
	waiting []*request // oldest first
	awaited int        // admitted proposals whose proposers wait for their outcome
	// These count the bytes of all time.
	admitted, passed int64
}

func (c *class) inFlight() int64 { return c.admitted - c.passed }

// position has the bytes of each class that went to the log's queue before some moment.
type position [classCount]int64

// request asks for room.
type request struct {
	bytes   int64
	class   int
	overdue time.Time  // from then on, a busy log refuses it
	answer  chan error // nil if it does not wait
}

// Options of a Window.
type Options struct {
	Clock clockwork.Clock
	// MaxWait and MaxWaitingBytes bound the time and the total size of the waiting proposals.
	MaxWait         time.Duration
	MaxWaitingBytes int64
	// Overloaded says whether the state machine is about to block. nil: never.
	Overloaded func() bool
	// Stopped ends all waits.
	Stopped <-chan struct{}
}

// Window bounds a member's large proposals in flight. A proposal is in flight until it or a later one is applied,
// because it stays in the log when its proposer gives up. Any goroutine may use a Window.
type Window struct {
	opts Options
	last atomic.Pointer[position] // of the last proposal, while that is in flight. Written under mu
	// appliedBytes counts the large entries of all members and of all time.
	appliedBytes atomic.Int64

	mu           sync.Mutex
	limit        limit
	overloaded   bool
	classes      [classCount]class
	entered      position
	waitingBytes int64
}

// NewWindow returns an empty window.
func NewWindow(opts Options) *Window { return &Window{opts: opts, limit: limit{bytes: startBytes}} }

// WaitingBytes returns the size of the proposals that wait for room.
func (w *Window) WaitingBytes() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.waitingBytes
}

// Synced notes the time in which the WAL has saved a batch.
func (w *Window) Synced(entries, bytes int, took time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.overloaded { // or the sync has waited for the state machine's writes
		w.limit.synced(entries, bytes, took)
	}
}

// Applied notes the size of an applied entry, whichever member has proposed it. It is called before the proposer
// leaves.
func (w *Window) Applied(bytes int) {
	if bytes > SmallBytes { // no limit can reduce the small ones, so they must not keep a log from being quiet
		w.appliedBytes.Add(int64(bytes))
	}
}

// Tick asks Options.Overloaded. It is called at short intervals.
func (w *Window) Tick() {
	overloaded := w.opts.Overloaded != nil && w.opts.Overloaded()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.overloaded = overloaded
	if overloaded {
		w.refuseOverdueLocked()
	}
	w.admitWaitingLocked()
}

// ask admits a request, or has it wait for its answer. Errors: ErrBusy.
func (w *Window) ask(r *request) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	c := &w.classes[r.class]
	switch {
	case len(c.waiting) == 0 && w.hasRoomLocked(r.class):
		c.admit(r)
	case w.waitingBytes+r.bytes > w.maxWaitingBytes(r.class):
		return ErrBusy
	default:
		r.answer = make(chan error, 1)
		c.waiting = append(c.waiting, r)
		w.waitingBytes += r.bytes
	}
	return nil
}

// maxWaitingBytes returns the total size of all waiting proposals up to which one of a class may join them. A storm of
// larger ones leaves a sixteenth, so that Pods can still wait for their turn.
func (w *Window) maxWaitingBytes(index int) int64 {
	if index == 0 {
		return w.opts.MaxWaitingBytes
	}
	return w.opts.MaxWaitingBytes / 16 * 15
}

func (c *class) admit(r *request) {
	c.admitted += r.bytes
	c.awaited++
}

// hasRoomLocked says whether a class may have one more proposal in flight, of any size. No other class counts for more
// than this one. So each gets an equal share of the limit, and what the others leave.
func (w *Window) hasRoomLocked(index int) bool {
	c := &w.classes[index]
	switch {
	case w.overloaded && index > 0:
		return false
	case c.awaited == 0:
		return true // no outcome might ever make room
	case w.overloaded:
		return c.inFlight() < overloadedBytes
	}
	var used int64
	for i := range w.classes {
		used += min(w.classes[i].inFlight(), c.inFlight())
	}
	return used < w.limit.bytes
}

// passLocked notes that all proposals up to a position are applied or lost.
func (w *Window) passLocked(p *position) {
	for i := range w.classes {
		w.classes[i].passed = max(w.classes[i].passed, p[i])
	}
	w.last.CompareAndSwap(p, nil)
}

func (w *Window) admitWaitingLocked() {
	for i := range w.classes {
		c := &w.classes[i]
		for len(c.waiting) > 0 && w.hasRoomLocked(i) {
			r := c.waiting[0]
			c.waiting = c.waiting[1:]
			c.admit(r)
			w.answerLocked(r, nil)
		}
	}
}

// refuseOverdueLocked keeps a busy log from spending its time on proposals that would time out in it.
func (w *Window) refuseOverdueLocked() {
	now := w.opts.Clock.Now()
	w.refuseLocked(ErrBusy, func(r *request) bool { return !now.Before(r.overdue) })
}

// refuseLocked ends the wait of the requests that match.
func (w *Window) refuseLocked(err error, matches func(*request) bool) {
	for i := range w.classes {
		c := &w.classes[i]
		c.waiting = slices.DeleteFunc(c.waiting, func(r *request) bool {
			if !matches(r) {
				return false
			}
			w.answerLocked(r, err)
			return true
		})
	}
}

func (w *Window) answerLocked(r *request, err error) {
	w.waitingBytes -= r.bytes
	r.answer <- err
}
