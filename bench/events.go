// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// The range of all of Kubernetes' objects.
const (
	registryStart = "/registry/"
	registryEnd   = "/registry0"
)

// watchCaches are the watches of the kube-apiservers: one with prev_kv at each member, on the connection of its writes.
type watchCaches struct {
	mu      sync.Mutex
	began   map[int64]time.Time // of each write, by its revision
	last    int64               // the highest of those revisions
	arrived [][]arrival         // at each watch, in order
	err     error               // that has ended a watch
}

// arrival is the time at which a watch got the event of a revision.
type arrival struct {
	revision int64
	at       time.Time
}

// watched is metered for writes under a watch at each member. value gets the number of writes, and the time until all
// watches had their events.
func (s *server) watched(
	ctx context.Context, c *client, write func(*watchCaches) (latencies, error), value func(int, time.Duration) float64,
) (measurement, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	events := &watchCaches{began: make(map[int64]time.Time), arrived: make([][]arrival, len(s.addresses))}
	for i := range s.addresses {
		w, err := startWatcher(ctx, c, i, registryStart, registryEnd)
		if err != nil {
			return measurement{}, err
		}
		go events.receive(i, w)
	}
	m, err := s.metered(ctx, func() (float64, latencies, error) {
		began := time.Now()
		all, err := write(events)
		if err == nil {
			err = events.await(ctx, s.timeout)
		}
		return value(len(all), time.Since(began)), all, err
	})
	if err != nil {
		return m, err
	}
	delays, err := events.delays()
	m.eventP50, m.eventP99 = delays.percentile(.5), delays.percentile(.99)
	return m, err
}

// expect notes when the write of a revision began.
func (c *watchCaches) expect(revision int64, began time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.began[revision] = began
	c.last = max(c.last, revision)
}

// receive notes the events of watch i until it ends. Each update must have the version before it.
func (c *watchCaches) receive(i int, w *watcher) {
	for {
		resp, err := w.stream.Recv()
		now := time.Now()
		if resp.GetCanceled() {
			err = fmt.Errorf("the watch was cancelled: %q", resp.CancelReason)
		}
		c.mu.Lock()
		for _, event := range resp.GetEvents() {
			hasPrevious := event.PrevKv.GetVersion() == event.Kv.Version-1 && len(event.PrevKv.GetValue()) > 0
			if event.Kv.Version > 1 && !hasPrevious {
				err = fmt.Errorf("an update of %s lacks the version before it", event.Kv.Key)
			}
			c.arrived[i] = append(c.arrived[i], arrival{event.Kv.ModRevision, now})
		}
		c.err = errors.Join(c.err, err)
		c.mu.Unlock()
		if err != nil {
			return
		}
	}
}

// await returns when each watch has the event of the last write.
func (c *watchCaches) await(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		if complete, err := c.complete(); complete || err != nil {
			return err
		}
		if err := sleep(ctx, time.Millisecond); err != nil {
			return fmt.Errorf("a watch lacks the last events: %w", err)
		}
	}
}

func (c *watchCaches) complete() (bool, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, all := range c.arrived {
		if len(all) == 0 || all[len(all)-1].revision < c.last {
			return false, c.err
		}
	}
	return true, c.err
}

// delays returns the times from the beginning of each write until each watch had its event.
func (c *watchCaches) delays() (latencies, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var delays latencies
	for _, all := range c.arrived {
		for _, event := range all {
			if began, ok := c.began[event.revision]; ok {
				delays = append(delays, event.at.Sub(began))
			}
		}
	}
	if want := len(c.began) * len(c.arrived); len(delays) != want {
		return nil, fmt.Errorf("the watches got %d of %d events", len(delays), want)
	}
	return delays, nil
}

// eventsOf makes a row of the delay of another one's events. The value is the 99th percentile, in milliseconds.
func eventsOf(run runner) runner {
	return func(ctx context.Context, s *server) (measurement, error) {
		m, err := run(ctx, s)
		return measurement{value: inMilliseconds(m.eventP99), p50: m.eventP50, p99: m.eventP99}, err
	}
}
