// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
)

// restlessClock is a clock on which every wait is over at once. It counts the waits.
type restlessClock struct {
	*clockwork.FakeClock
	waited time.Duration
}

func (c *restlessClock) After(d time.Duration) <-chan time.Time {
	c.waited += d
	c.Advance(d)
	return c.FakeClock.After(0)
}

// TestPace lets a compaction work for twenty minutes, because a slow disk must not make it fall behind forever. One
// that works for half a minute must end before the next one, and leave time to writes until its end.
func TestPace(t *testing.T) {
	clock := &restlessClock{FakeClock: clockwork.NewFakeClock()}
	revision := int64(1)
	p := newPace(clock, func() int64 { return revision })
	work := func(d time.Duration, writes int64) time.Duration {
		t.Helper()
		before := clock.waited
		clock.Advance(d)
		revision += writes
		if err := p.rest(t.Context()); err != nil {
			t.Fatal(err)
		}
		return clock.waited - before
	}
	if got := work(time.Second, 0); got != 0 {
		t.Errorf("it rested for %v though nobody wrote", got)
	}
	if got := work(workTime/2, 100); got != 0 {
		t.Errorf("it rested for %v after little work", got)
	}
	if got, want := work(workTime/2, 0), restPart*workTime; got != want {
		t.Errorf("it rested for %v beside writes, want %v", got, want)
	}
	if got := work(time.Second, 1); got > restPerWrite {
		t.Errorf("it rested for %v because of a single write", got)
	}
	if got := work(2*time.Minute, 100_000); got > restPart*maxWork {
		t.Errorf("it rested for %v after it had waited for the disk", got)
	}
	var last time.Duration
	for range 3000 {
		last = work(10*time.Millisecond, 100)
	}
	if last < 10*time.Millisecond || clock.waited > 90*time.Second {
		t.Errorf("after half a minute of work, it rested for %v of %v", last, clock.waited)
	}
	for range 1200 {
		work(time.Second, 10_000)
	}
	if clock.waited > maxRest {
		t.Errorf("it rested for %v, more than %v", clock.waited, maxRest)
	}
}

// TestPaceEnds closes a store during a rest.
func TestPaceEnds(t *testing.T) {
	clock := clockwork.NewFakeClock()
	revision := int64(1)
	p := newPace(clock, func() int64 { return revision })
	clock.Advance(time.Second)
	revision++
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- p.rest(ctx) }()
	if err := clock.BlockUntilContext(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("a rest ended with %v", err)
	}
}
