// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// writeTimeout is the time after which etcd gives up a request, with its default settings.
const writeTimeout = 7 * time.Second

// writeFailures counts the writes that did not succeed, so that a step can go on without them.
type writeFailures struct{ timedOut, others atomic.Int64 }

// count notes the result of a write. It returns an error only if the load was cancelled.
func (f *writeFailures) count(ctx context.Context, err error) error {
	switch {
	case errors.Is(ctx.Err(), context.Canceled):
		return ctx.Err()
	case isTimeout(err):
		f.timedOut.Add(1)
	case err != nil:
		f.others.Add(1)
	}
	return nil
}

func (f *writeFailures) any() bool { return f.timedOut.Load()+f.others.Load() > 0 }

func (f *writeFailures) String() string {
	return fmt.Sprintf("%d writes timed out, %d failed otherwise", f.timedOut.Load(), f.others.Load())
}

func isTimeout(err error) bool {
	atServer := errors.Is(rpctypes.Error(err), rpctypes.ErrTimeout)
	return atServer || errors.Is(err, context.DeadlineExceeded) || status.Code(err) == codes.DeadlineExceeded
}

// writes is the companion that renews Leases and updates Pods. The latencies are those of the Leases.
func (s *volumeStep) writes(ctx context.Context, work job) (out outcome, err error) {
	const renewals = 100 // in a second
	var failures writeFailures
	renew := func(ctx context.Context, _ int, rng *rand.Rand) error {
		node := rng.IntN(10 * renewals)
		return failures.count(ctx, s.client.put(ctx, leaseConnection, string(leaseKey(node)), renewedLease(node, restLeaseBytes)))
	}
	s.podVersion++
	update := func(ctx context.Context, _ int, rng *rand.Rand) error {
		n := (rng.IntN(s.store.pods.count) + s.podVersion) % s.store.pods.count
		key, value, err := s.store.pods.maker(make([]byte, bufferBytes), n, s.podVersion)
		if err != nil {
			return err
		}
		return failures.count(ctx, s.client.put(ctx, podConnection, string(key), value))
	}
	leases := load{callers: renewals, perSecond: renewals, timeout: writeTimeout, op: renew}
	pods := load{callers: restUpdates, perSecond: restUpdates, timeout: writeTimeout, op: update}
	_, err = pods.during(ctx, func(ctx context.Context) (err error) {
		out, err = leases.during(ctx, work)
		return err
	})
	if failures.any() {
		s.result.note("**%s**", &failures)
	}
	return out, err
}
