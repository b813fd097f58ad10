// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
)

// smallPuts puts values of 256 bytes. perSecond is as in load.
func smallPuts(c *client, perSecond int, d time.Duration) load {
	return load{callers: 100, perSecond: perSecond, duration: d, op: func(ctx context.Context, i int, rng *rand.Rand) error {
		return c.put(ctx, i, fmt.Sprintf("/registry/configmaps/bench-%04d/%04d", i, rng.IntN(100)), anyValue(256))
	}}
}

// besideCompaction compacts n versions. The value is the time that puts lose: the duration of the compaction,
// multiplied by the share by which the rate of puts falls meanwhile.
func besideCompaction(n int, d time.Duration) func(context.Context, *server) (measurement, error) {
	return func(ctx context.Context, s *server) (measurement, error) {
		c, err := dial(s.addresses, 10)
		if err != nil {
			return measurement{}, err
		}
		defer c.close()
		// Each Pod has about ten versions, and one more that stays.
		pods := max(n/10, 100)
		revisions, err := fill(ctx, c, n+pods, func(i int) *pb.PutRequest {
			return &pb.PutRequest{Key: []byte(podKey(i % pods)), Value: podUpdate(i%pods, i/pods)}
		})
		if err != nil {
			return measurement{}, err
		}
		if _, err := s.rest(ctx); err != nil {
			return measurement{}, err
		}
		return compactionLoss(ctx, s, c, revisions[len(revisions)-1], d)
	}
}

// compactionLoss puts for d, and then beside a compaction. The value is as in besideCompaction.
func compactionLoss(ctx context.Context, s *server, c *client, revision int64, d time.Duration) (measurement, error) {
	puts := smallPuts(c, 0, d)
	before, err := puts.run(ctx)
	if err != nil {
		return measurement{}, err
	}
	return s.metered(ctx, func() (float64, latencies, error) {
		meanwhile, err := puts.during(ctx, func(ctx context.Context) error {
			_, err := c.kv(0).Compact(ctx, &pb.CompactionRequest{Revision: revision, Physical: true})
			return err
		})
		return inMilliseconds(meanwhile.elapsed) * (1 - meanwhile.rate()/before.rate()), meanwhile.latencies, err
	})
}

// besideFullList lists all pods, again and again for d, while a number of puts a second that does not fill the server
// goes on. The value is the 99th percentile of the puts' latency, divided by that before.
func besideFullList(d time.Duration) func(context.Context, *server) (measurement, error) {
	return func(ctx context.Context, s *server) (measurement, error) {
		c, err := dial(s.addresses, 10)
		if err != nil {
			return measurement{}, err
		}
		defer c.close()
		lister, err := dial(s.addresses, 1)
		if err != nil {
			return measurement{}, err
		}
		defer lister.close()
		if _, err := s.rest(ctx); err != nil {
			return measurement{}, err
		}
		puts := smallPuts(c, 1000, d)
		before, err := puts.run(ctx)
		if err != nil {
			return measurement{}, err
		}
		return s.metered(ctx, func() (float64, latencies, error) {
			meanwhile, err := puts.during(ctx, func(ctx context.Context) error {
				for end := time.Now().Add(d); ; {
					if err := fullList(ctx, lister); err != nil || time.Now().After(end) {
						return err
					}
				}
			})
			return float64(meanwhile.latencies.percentile(.99)) / float64(before.latencies.percentile(.99)), meanwhile.latencies, err
		})
	}
}

// fullList lists all pods, namespace by namespace. It does not decode the answers: the client shares the machine with
// the server, and would slow the puts down itself.
func fullList(ctx context.Context, c *client) error {
	for i := range podNamespaces {
		start := podNamespace(i)
		r := &pb.RangeRequest{Key: []byte(start), RangeEnd: []byte(start + "~")}
		var size int
		if err := c.conn(0).Invoke(ctx, pb.KV_Range_FullMethodName, r, &size, grpc.ForceCodecV2(sizeCodec{})); err != nil {
			return err
		}
		if size < podBytes {
			return fmt.Errorf("a list of %d bytes has no pods", size)
		}
	}
	return nil
}

// sizeCodec encodes requests as usual, and takes only the size of the answers, into an int.
type sizeCodec struct{}

func (sizeCodec) Name() string { return "proto" }

func (sizeCodec) Marshal(v any) (mem.BufferSlice, error) {
	data, err := proto.Marshal(v.(proto.Message))
	return mem.BufferSlice{mem.SliceBuffer(data)}, err
}

func (sizeCodec) Unmarshal(data mem.BufferSlice, v any) error {
	*v.(*int) = data.Len()
	return nil
}
