// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package pacing

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jonboulle/clockwork"
)

// clock has simulated time, because these tests run under synctest.
var clock = clockwork.NewRealClock()

const (
	podBytes  = 10_000
	bulkBytes = 300_000
	maxWait   = 7 * time.Second
)

func newWindow(stopped <-chan struct{}) *Window {
	return NewWindow(Options{Clock: clock, MaxWait: maxWait, MaxWaitingBytes: 64 << 20, Stopped: stopped})
}

func mustAdmit(t *testing.T, w *Window, bytes int64) Admission {
	t.Helper()
	a, err := w.Admit(t.Context(), bytes)
	if err != nil || a.Waited > 0 {
		t.Fatalf("%d bytes: %v after %v", bytes, err, a.Waited)
	}
	return a
}

// startWaiting asks for room that a bulk proposal does not get at once, and returns the outcome to come.
func startWaiting(ctx context.Context, t *testing.T, w *Window) <-chan error {
	t.Helper()
	outcome := make(chan error, 1)
	go func() {
		_, err := w.Admit(ctx, bulkBytes)
		outcome <- err
	}()
	synctest.Wait()
	if len(outcome) > 0 {
		t.Fatalf("no wait, and the outcome %v", <-outcome)
	}
	return outcome
}

func TestFullWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWindow(nil)
		huge := mustAdmit(t, w, 100<<20)
		waiting := startWaiting(t.Context(), t, w)
		for range 100 {
			mustAdmit(t, w, SmallBytes)
			mustAdmit(t, w, podBytes)
		}
		if a, err := w.Admit(t.Context(), 64<<20); !errors.Is(err, ErrBusy) || a.Waited > 0 {
			t.Errorf("beyond the bound of waiting bytes: %v after %v", err, a.Waited)
		}
		w.Leave(huge, nil)
		if err := <-waiting; err != nil {
			t.Error(err)
		}
	})
}

func TestPodWaitsBesideStormThatFillsBound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWindow(nil)
		w.opts.Overloaded = func() bool { return true }
		w.Tick()
		var last Admission
		for range overloadedBytes/podBytes + 1 {
			last = mustAdmit(t, w, podBytes)
		}
		var writers sync.WaitGroup
		defer writers.Wait()
		const size = 1 << 20 // leaves no gap below the bound
		for range 2 * w.opts.MaxWaitingBytes / size {
			writers.Go(func() {
				if _, err := w.Admit(t.Context(), size); !errors.Is(err, ErrBusy) {
					t.Errorf("a write of the storm: %v", err)
				}
			})
		}
		writers.Go(func() {
			clock.Sleep(time.Second)
			w.Leave(last, nil)
		})
		synctest.Wait()
		if a, err := w.Admit(t.Context(), podBytes); err != nil || a.Waited != time.Second {
			t.Errorf("a Pod: %v after %v, want room after a second", err, a.Waited)
		}
	})
}

func TestEndsOfWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stopped := make(chan struct{})
		w := newWindow(stopped)
		mustAdmit(t, w, startBytes)
		ends := func(timeout time.Duration, act func(cancel func()), want error, after time.Duration) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			start := time.Now()
			waiting := startWaiting(ctx, t, w)
			act(cancel)
			if err := <-waiting; !errors.Is(err, want) || time.Since(start) != after || w.WaitingBytes() != 0 {
				t.Errorf("%v after %v, and %d bytes wait; want %v after %v", err, time.Since(start), w.WaitingBytes(), want, after)
			}
		}
		overload := func(func()) {
			for range 2 {
				clock.Sleep(time.Second)
				w.opts.Overloaded = func() bool { return true }
				w.Tick()
			}
		}
		ends(time.Hour, func(func()) {}, ErrBusy, maxWait)
		ends(time.Second, func(func()) {}, ErrBusy, 900*time.Millisecond)
		ends(4*time.Second, overload, ErrBusy, 2*time.Second)
		ends(time.Hour, func(cancel func()) { cancel() }, context.Canceled, 0)
		ends(time.Hour, func(func()) { close(stopped) }, ErrStopped, 0)
	})
}

// Clients with short timeouts must not fill the log, and a lost proposal must not block it.
func TestAbandonedProposalCountsUntilLaterOneIsApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWindow(nil)
		earlier := mustAdmit(t, w, 1)
		w.Leave(mustAdmit(t, w, startBytes), context.Canceled)
		mustAdmit(t, w, bulkBytes)
		w.Leave(earlier, nil)
		waiting := startWaiting(t.Context(), t, w)
		w.Leave(mustAdmit(t, w, 1), nil)
		if err := <-waiting; err != nil {
			t.Error(err)
		}
	})
}

func TestOverloadLetsPodsPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWindow(nil)
		w.opts.Overloaded = func() bool { return true }
		w.Tick()
		waiting := startWaiting(t.Context(), t, w)
		mustAdmit(t, w, podBytes)
		w.opts.Overloaded = func() bool { return false }
		w.Tick()
		if err := <-waiting; err != nil {
			t.Error(err)
		}
	})
}

// pipe is a log that takes proposals in turn, with a bandwidth and a latency.
type pipe struct {
	perSecond     int64
	latency, sync time.Duration
	members       []*Window
	leasesBefore  int // writes before a storm

	mu      sync.Mutex
	free    time.Time
	applied int64 // bytes
	refused int
}

func (p *pipe) propose(ctx context.Context, w *Window, bytes int64) {
	a, err := w.Admit(ctx, bytes)
	p.mu.Lock()
	if err != nil {
		p.refused++
		p.mu.Unlock()
		return
	}
	queue := max(time.Until(p.free), 0) + time.Duration(bytes*int64(time.Second)/p.perSecond)
	p.free = time.Now().Add(queue)
	p.applied += bytes
	p.mu.Unlock()
	clock.Sleep(queue + p.latency)
	w.Synced(1, int(bytes), p.sync)
	for _, member := range p.members {
		member.Applied(int(bytes))
	}
	w.Leave(a, nil)
}

// storm has 100 bulk writers at three members for a minute. It returns their bytes a second, and the longest time of
// a Pod after the first ten seconds.
func (p *pipe) storm(ctx context.Context) (perSecond float64, longest time.Duration) {
	members := []*Window{newWindow(nil), newWindow(nil), newWindow(nil)}
	p.members = members
	for i := range p.leasesBefore {
		p.propose(ctx, members[i%len(members)], 500)
	}
	start := time.Now()
	var writers sync.WaitGroup
	for i := range 100 {
		writers.Go(func() {
			for time.Since(start) < time.Minute {
				p.propose(ctx, members[i%len(members)], bulkBytes)
			}
		})
	}
	clock.Sleep(10 * time.Second)
	for time.Since(start) < time.Minute {
		sent := time.Now()
		p.propose(ctx, members[0], podBytes)
		longest = max(longest, time.Since(sent))
	}
	writers.Wait()
	return float64(p.applied) / time.Since(start).Seconds(), longest
}

func TestStormKeepsLogShortAndBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &pipe{perSecond: 2_500_000, latency: 5 * time.Millisecond}
		if rate, longest := p.storm(t.Context()); rate < 2_400_000 || longest > 2*time.Second {
			t.Errorf("%.0f bytes a second, and a Pod takes %v", rate, longest)
		}
	})
}

func TestLatencyIsNoOverload(t *testing.T) {
	for name, p := range map[string]*pipe{
		"distant members":        {perSecond: 1e9, latency: 600 * time.Millisecond, leasesBefore: 30},
		"slow flushes":           {perSecond: 1e9, latency: 1500 * time.Millisecond, sync: 600 * time.Millisecond},
		"slow flushes elsewhere": {perSecond: 1e9, latency: 1500 * time.Millisecond, leasesBefore: 30},
	} {
		synctest.Test(t, func(t *testing.T) {
			unpaced := 100 * bulkBytes / p.latency.Seconds()
			if rate, _ := p.storm(t.Context()); rate < 0.8*unpaced || p.refused > 0 {
				t.Errorf("%s: %.0f of %.0f bytes a second, and %d refusals", name, rate, unpaced, p.refused)
			}
		})
	}
}

// The syncs become slow while only Pods are written. A burst of 6 MB must then take few round trips.
func TestBurstAfterSyncsHaveBecomeSlow(t *testing.T) {
	for _, pods := range []int{4, 50} {
		synctest.Test(t, func(t *testing.T) {
			w := newWindow(nil)
			p := &pipe{perSecond: 100e6, latency: time.Millisecond, members: []*Window{w}}
			for range 50 {
				p.propose(t.Context(), w, podBytes)
			}
			p.latency = 900 * time.Millisecond
			for range pods {
				p.propose(t.Context(), w, podBytes)
			}
			start := time.Now()
			var writers sync.WaitGroup
			for range 60 {
				writers.Go(func() { p.propose(t.Context(), w, 100_000) })
			}
			writers.Wait()
			if took := time.Since(start); p.refused > 0 || took > 3*p.latency {
				t.Errorf("after %d slow Pods, the burst takes %v, with %d refusals", pods, took, p.refused)
			}
		})
	}
}

// In a large cluster, the Pods alone keep the log from being quiet.
func TestSlowFollowersDoNotThrottlePods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		members := []*Window{newWindow(nil), newWindow(nil), newWindow(nil)}
		p := &pipe{perSecond: 100e6, latency: 500 * time.Millisecond, members: members}
		start := time.Now()
		var writers sync.WaitGroup
		for i := range 300 {
			writers.Go(func() {
				for time.Since(start) < time.Minute {
					p.propose(t.Context(), members[i%len(members)], podBytes)
				}
			})
		}
		writers.Wait()
		unpaced := 300 * podBytes * int64(time.Minute/p.latency)
		if p.applied < unpaced*8/10 || p.refused > 0 {
			t.Errorf("%d of %d bytes are applied, with %d refusals", p.applied, unpaced, p.refused)
		}
	})
}

// A member that only sends small writes must not take the queue of another member's storm for the log's latency.
func TestQueueDoesNotRaiseTarget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		busy, calm := newWindow(nil), newWindow(nil)
		p := &pipe{perSecond: 2_500_000, latency: 5 * time.Millisecond, members: []*Window{busy, calm}}
		start := time.Now()
		var writers sync.WaitGroup
		keepWriting := func(w *Window, bytes int64) {
			for time.Since(start) < time.Minute {
				p.propose(t.Context(), w, bytes)
			}
		}
		for range 100 {
			writers.Go(func() { keepWriting(busy, bulkBytes) })
		}
		keepWriting(calm, 500)
		writers.Wait()
		if busy.limit.target() != minTarget || calm.limit.target() != minTarget {
			t.Errorf("the targets are %v and %v, want %v", busy.limit.target(), calm.limit.target(), minTarget)
		}
	})
}

func TestStallDoesNotRaiseTarget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWindow(nil)
		p := &pipe{perSecond: 100e6, free: time.Now().Add(3 * time.Second), members: []*Window{w}}
		var writers sync.WaitGroup
		for range 20 {
			writers.Go(func() { p.propose(t.Context(), w, 500) })
		}
		writers.Wait()
		if w.limit.target() != minTarget {
			t.Errorf("the target is %v, want %v", w.limit.target(), minTarget)
		}
	})
}

func TestStallRefusesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &pipe{perSecond: 100e6, latency: 5 * time.Millisecond, free: time.Now().Add(3500 * time.Millisecond)}
		w := newWindow(nil)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		var writers sync.WaitGroup
		for range 100 {
			writers.Go(func() { p.propose(ctx, w, bulkBytes) })
		}
		writers.Wait()
		if p.refused > 0 {
			t.Errorf("%d refusals", p.refused)
		}
	})
}
