// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// operation is one request of caller i. rng is the caller's own.
type operation func(ctx context.Context, i int, rng *rand.Rand) error

// latencies are durations in no order until percentile is asked.
type latencies []time.Duration

// percentile returns the least latency that p of all, between 0 and 1, do not exceed; 0 for none.
func (l latencies) percentile(p float64) time.Duration {
	if len(l) == 0 {
		return 0
	}
	slices.Sort(l)
	return l[max(int(math.Ceil(p*float64(len(l))))-1, 0)]
}

// load is what callers do, one operation after the other each.
type load struct {
	callers  int
	duration time.Duration
	op       operation
	// perSecond is the number of operations that become due in a second, and latencies count from then. If it is 0,
	// each caller sends its next operation when it has the last answer.
	perSecond int
	// timeout, unless it is 0, ends an operation so long after it was due. So a stall leaves no endless backlog.
	timeout time.Duration
}

const (
	// warmUpPart of the duration is spent before measuring, at least minWarmUp.
	warmUpPart = 5
	minWarmUp  = 100 * time.Millisecond
	// operationTimeout fails an operation that is not answered.
	operationTimeout = 30 * time.Second
)

// outcome is a load's.
type outcome struct {
	latencies latencies
	byCaller  []latencies
	elapsed   time.Duration
}

// rate is the number of operations in a second.
func (o outcome) rate() float64 { return float64(len(o.latencies)) / o.elapsed.Seconds() }

// run runs the load and returns each operation's latency. The first error ends it.
func (l load) run(ctx context.Context) (outcome, error) {
	return l.during(ctx, func(ctx context.Context) error { return sleep(ctx, l.duration) })
}

// during is run for as long as job takes.
func (l load) during(ctx context.Context, job func(ctx context.Context) error) (outcome, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var (
		wg    sync.WaitGroup
		end   atomic.Pointer[time.Time] // of the job
		each  = make([]latencies, l.callers)
		errs  = make([]error, l.callers+1)
		began = time.Now()
	)
	wg.Go(func() {
		if errs[l.callers] = job(ctx); errs[l.callers] != nil {
			cancel()
		}
		now := time.Now()
		end.Store(&now)
		time.AfterFunc(operationTimeout, cancel)
	})
	for i := range l.callers {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(i), uint64(l.callers)))
			for n := 0; ; n++ {
				start := l.await(began, i, n)
				if end := end.Load(); end != nil && start.After(*end) {
					return // operations that were due before the end are still sent
				}
				if err := l.send(ctx, start, i, rng); err != nil {
					errs[i] = fmt.Errorf("caller %d: %w", i, err)
					cancel()
					return
				}
				each[i] = append(each[i], time.Since(start))
			}
		})
	}
	wg.Wait()
	out := outcome{byCaller: each, elapsed: time.Since(began)}
	for i := range each {
		out.latencies = append(out.latencies, each[i]...)
	}
	return out, firstCause(errs)
}

func (l load) send(ctx context.Context, due time.Time, i int, rng *rand.Rand) error {
	if l.timeout == 0 {
		return l.op(ctx, i, rng)
	}
	ctx, cancel := context.WithDeadline(ctx, due.Add(l.timeout))
	defer cancel()
	return l.op(ctx, i, rng)
}

// await waits until operation n of caller i is due, and returns when that was.
func (l load) await(began time.Time, i, n int) time.Time {
	if l.perSecond == 0 {
		return time.Now()
	}
	due := began.Add(time.Duration(n*l.callers+i) * time.Second / time.Duration(l.perSecond))
	time.Sleep(time.Until(due))
	return due
}

// sleep waits for d, or until ctx ends.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// forEach calls op for the numbers 0 to n-1, by so many callers at a time. The first error ends it.
func forEach(ctx context.Context, callers, n int, op func(ctx context.Context, caller, number int) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var (
		wg   sync.WaitGroup
		errs = make([]error, callers)
	)
	for i := range callers {
		wg.Go(func() {
			for number := i; number < n; number += callers {
				if errs[i] = op(ctx, i, number); errs[i] != nil {
					cancel()
					return
				}
			}
		})
	}
	wg.Wait()
	return firstCause(errs)
}

// firstCause returns an error that is not the echo of another's cancellation, if there is one.
func firstCause(errs []error) error {
	var echo error
	for _, err := range errs {
		switch {
		case err == nil:
		case errors.Is(err, context.Canceled) || isCanceled(err):
			echo = err
		default:
			return err
		}
	}
	return echo
}

// measure warms up, runs the load on s and returns rate, latency and what the server used.
func (l load) measure(ctx context.Context, s *server) (measurement, error) {
	warmUp := l
	warmUp.duration = max(l.duration/warmUpPart, minWarmUp)
	if _, err := warmUp.run(ctx); err != nil {
		return measurement{}, err
	}
	return s.metered(ctx, func() (float64, latencies, error) {
		out, err := l.run(ctx)
		return out.rate(), out.latencies, err
	})
}
