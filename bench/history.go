// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// updatePods updates pods as fast as 100 clients can, beside compactions. The server's CPU time includes that of a last
// compaction afterwards, which removes all updates but the newest: a store may put off work until then.
func updatePods(d time.Duration) func(context.Context, *server) (measurement, error) {
	return func(ctx context.Context, s *server) (measurement, error) {
		const callers, own, updates, compactions = 100, 10, 10, 10
		c, err := dial(s.addresses, 10)
		if err != nil {
			return measurement{}, err
		}
		defer c.close()
		values := make([][]byte, callers*own*updates)
		for i := range values {
			values[i] = podUpdate(i/updates, i%updates)
		}
		puts := load{callers: callers, op: func(ctx context.Context, i int, rng *rand.Rand) error {
			pod := i*own + rng.IntN(own)
			return c.put(ctx, i, podKey(pod), values[pod*updates+rng.IntN(updates)])
		}}
		return s.metered(ctx, func() (float64, latencies, error) {
			out, err := puts.during(ctx, func(ctx context.Context) error {
				for range compactions {
					if err := errors.Join(sleep(ctx, d/compactions), compact(ctx, c, false)); err != nil {
						return err
					}
				}
				return nil
			})
			return out.rate(), out.latencies, errors.Join(err, compact(ctx, c, true))
		})
	}
}

// compact compacts everything before the newest revision. If physical is set, it waits until that is done.
func compact(ctx context.Context, c *client, physical bool) error {
	now, err := c.kv(0).Range(ctx, &pb.RangeRequest{Key: []byte("revision")})
	if err == nil {
		_, err = c.kv(0).Compact(ctx, &pb.CompactionRequest{Revision: now.Header.Revision, Physical: physical})
	}
	return err
}

// compactionCPU rewrites some large Secrets before each of several compactions. The value is the median of the CPU time
// from the request until the server is at rest again.
func compactionCPU(ctx context.Context, s *server) (measurement, error) {
	const secrets, rewritten, secretBytes, compactions = 600, 60, 100_000, 15
	c, err := dial(s.addresses, 10)
	if err != nil {
		return measurement{}, err
	}
	defer c.close()
	write := func(first, count int) error {
		value := make([]byte, secretBytes)
		for n := range count {
			_, _ = cryptorand.Read(value) // never fails
			if err := c.put(ctx, 0, fmt.Sprint("/registry/secrets/shop/release-", (first+n)%secrets), value); err != nil {
				return err
			}
		}
		_, err := s.rest(ctx)
		return err
	}
	if err := write(0, secrets); err != nil {
		return measurement{}, err
	}
	var all []measurement
	for i := range compactions {
		if err := write(i*rewritten, rewritten); err != nil {
			return measurement{}, err
		}
		m, err := s.metered(ctx, func() (float64, latencies, error) { return 0, nil, compact(ctx, c, true) })
		if err != nil {
			return measurement{}, err
		}
		m.value = inMilliseconds(m.cpu)
		all = append(all, m)
	}
	slices.SortFunc(all, func(a, b measurement) int { return cmp.Compare(a.value, b.value) })
	return all[len(all)/2], nil
}

// historySize makes a day of a cluster: updates of pods in turn, and as many compactions as kube-apiserver makes. The
// value is the size of the files in which keelson has kept the compacted versions.
func historySize(pods, updates int) func(context.Context, *server) (measurement, error) {
	return func(ctx context.Context, s *server) (measurement, error) {
		const compactions = 24 * 60 / 5
		c, err := dial(s.addresses, 10)
		if err != nil {
			return measurement{}, err
		}
		defer c.close()
		return s.metered(ctx, func() (float64, latencies, error) {
			for i := range compactions {
				first, end := i*updates/compactions, (i+1)*updates/compactions
				if _, err := fill(ctx, c, end-first, func(n int) *pb.PutRequest {
					pod, update := (first+n)%pods, (first+n)/pods
					return &pb.PutRequest{Key: []byte(podKey(pod)), Value: podUpdate(pod, update)}
				}); err != nil {
					return 0, nil, err
				}
				if err := compact(ctx, c, true); err != nil {
					return 0, nil, err
				}
			}
			bytes, err := s.metric(ctx, "keelson_history_bytes")
			return bytes / 1e6, nil, err
		})
	}
}
