// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"math/rand/v2"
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
