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
	"time"
)

// keepUpRates are in MB of updates a second. The volume cannot sustain the last one, which both servers write twice.
var keepUpRates = []int{2, 5, 10, 15, 20, 30, 45, 65}

const (
	keepUpPeriods = 3 // at each rate
	keepUpWriters = 64
	// keepUpLatency is the highest p99 at which a rate counts as sustained. It is Kubernetes' objective for writes.
	keepUpLatency = time.Second
)

// keepUp finds the highest rate of large updates at which the compactions keep up.
func (s *volumeStep) keepUp(ctx context.Context) error {
	// etcd would keep the last 5000 updates in memory, for followers that it does not have.
	if err := s.serve(ctx, s.first(), "--snapshot-catchup-entries=100"); err != nil {
		return err
	}
	// The first compaction after a start does work that is not repeated.
	if err := errors.Join(compactAll(ctx, s.client), s.coolDown()); err != nil {
		return err
	}
	return s.measure(ctx, "keep-up", s.writes, func(ctx context.Context) error {
		rate, reason, err := s.raiseRate(ctx)
		s.result.note("keeps up with %d MB/s", rate)
		if reason != "" {
			s.result.note("%s", reason)
		}
		return err
	})
}

// raiseRate goes through the rates until the member falls behind, and says how it did. Each period begins with a
// compaction of the updates of the period before. A compaction may take until the end of the next period, because a
// keelson rests as long as no other compaction waits. A rate counts when the compactions of all its periods have ended.
func (s *volumeStep) raiseRate(ctx context.Context) (best int, reason string, _ error) {
	var compactions []int64 // their revisions, one for each period
	for period := range keepUpPeriods * len(keepUpRates) {
		var (
			rate     = keepUpRates[period/keepUpPeriods]
			failures writeFailures
			finished int64
		)
		out, err := s.largeUpdates(rate, &failures).during(ctx, func(ctx context.Context) error {
			end := time.Now().Add(s.cfg.duration)
			revision, err := s.beginNextCompaction(ctx)
			compactions = append(compactions, revision)
			if err := errors.Join(failures.count(ctx, err), sleep(ctx, time.Until(end))); err != nil {
				return err
			}
			finished, err = s.finishedCompaction()
			return err
		})
		if err != nil {
			return best, "", err
		}
		s.result.updatedBytes += int64(len(out.latencies) * s.store.secrets.bytes)
		ended, _ := slices.BinarySearch(compactions, finished+1)
		if rates := (ended - 1) / keepUpPeriods; rates > 0 { // the first compaction had no updates to remove
			best = keepUpRates[rates-1]
		}
		if p99 := out.latencies.percentile(.99); p99 > keepUpLatency || failures.any() {
			return best, fmt.Sprintf("at %d MB/s, the p99 of the updates was %.1f s (%s)", rate, p99.Seconds(), &failures), nil
		}
		if len(compactions)-ended > 1 {
			return best, fmt.Sprintf("at %d MB/s, a compaction took more than two periods", rate), nil
		}
	}
	return best, "", nil
}

// beginNextCompaction compacts all that came before. Without a revision, it returns one that is never reached.
func (s *volumeStep) beginNextCompaction(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	revision, err := markCompaction(ctx, s.client)
	if err != nil {
		return math.MaxInt64, err
	}
	return revision, s.beginCompaction(ctx, revision)
}

// largeUpdates rewrites random Secrets.
func (s *volumeStep) largeUpdates(megabytesPerSecond int, failures *writeFailures) load {
	buffers := make([][2 * bufferBytes]byte, keepUpWriters)
	op := func(ctx context.Context, caller int, _ *rand.Rand) error {
		n, version := rand.IntN(s.store.secrets.count), rand.Int() // no value is written twice
		key, value, err := s.store.secrets.maker(buffers[caller][:], n, version)
		if err != nil {
			return err
		}
		return failures.count(ctx, s.client.put(ctx, secretConnection, string(key), value))
	}
	perSecond := megabytesPerSecond * 1e6 / s.store.secrets.bytes
	return load{callers: keepUpWriters, perSecond: perSecond, timeout: writeTimeout, op: op}
}
