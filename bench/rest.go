// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// A large cluster in its steady state.
const (
	restReplicas   = 30 // Pods of a Deployment
	restNodes      = 5000
	restLeaseBytes = 450
	restRenewals   = restNodes / 10 // in a second
	restUpdates    = 50             // of Pods, in a second
	restWrites     = restRenewals + restUpdates
)

// restRows are the workloads of a large cluster in its steady state. They exist only if -rest is set.
func restRows(cfg config) []row {
	if !cfg.rest {
		return nil
	}
	n := cfg.restPods
	store := setup{members: 1, objects: &objects{count: n, bytes: realPodBytes, prepare: realPods(restReplicas)}}
	period := secondPeriod(cfg.restPeriod)
	// The other columns would be the same in each row of the period, so only the last one has them.
	only := func(figure func(m measurement) float64) runner {
		return func(ctx context.Context, s *server) (measurement, error) {
			m, err := period(ctx, s)
			return measurement{value: figure(m)}, err
		}
	}
	return []row{
		{"rest-load", fmt.Sprintf("create %s Pods of 10.5 kB in %s Deployments, %d clients, mutual TLS",
			thousands(n), thousands(max(n/restReplicas, 1)), objectWriters), perSecond, compacting, store, loadObjects},
		{"rest-compaction", "CPU time of a compaction that removes none of those Pods",
			milliseconds, compacting, store, idleCompaction},
		{"rest-cpu", fmt.Sprintf("CPU time of %g s in steady state: %d writes a second, and a compaction",
			cfg.restPeriod.Seconds(), restWrites),
			milliseconds, compacting, store, only(func(m measurement) float64 { return inMilliseconds(m.cpu) * m.value })},
		{"rest-bytes", "written to the disk in that time",
			megabytes, compacting, store, only(func(m measurement) float64 { return m.writtenBytes * m.value / 1e6 })},
		{"rest-memory", "memory after that time",
			megabytes, compacting, store, only(func(m measurement) float64 { return float64(m.memoryBytes) / 1e6 })},
		{"rest-latency", "p99 of those writes", milliseconds, compacting, store, p99Of(period)},
	}
}

// compactAll compacts all that came before. It writes a key first, as kube-apiserver does, so there is always a new
// revision. If physical, it returns when the work is done.
func compactAll(ctx context.Context, c *client, physical bool) error {
	resp, err := c.kv(0).Put(ctx, &pb.PutRequest{Key: []byte("compact_rev_key")})
	if err == nil {
		_, err = c.kv(0).Compact(ctx, &pb.CompactionRequest{Revision: resp.Header.Revision, Physical: physical})
	}
	return err
}

// idleCompaction compacts the loaded store twice, unless an earlier row has. The value is the CPU time of the second
// compaction: the first may do work that is not repeated.
func idleCompaction(ctx context.Context, s *server) (measurement, error) {
	if _, err := loadObjects(ctx, s); err != nil || s.dataset.compaction != (measurement{}) {
		return s.dataset.compaction, err
	}
	return s.withClient(1, func(c *client) (m measurement, err error) {
		for range 2 {
			m, err = s.metered(ctx, func() (float64, latencies, error) { return 0, nil, compactAll(ctx, c, true) })
			if err != nil {
				return m, err
			}
		}
		m.value = inMilliseconds(m.cpu)
		s.dataset.compaction = m
		return m, nil
	})
}

// secondPeriod runs two periods of the steady state, unless an earlier row has. It measures the second one, whose
// compaction has the writes of a period to remove, as all later ones would. The value is the number of writes.
func secondPeriod(d time.Duration) runner {
	periods := after(idleCompaction, func(ctx context.Context, s *server) (measurement, error) {
		return s.withClient(1, func(c *client) (measurement, error) {
			writes := steadyWrites(c, s.dataset.objects)
			period := func() (float64, latencies, error) {
				out, err := writes.during(ctx, func(ctx context.Context) error {
					end := time.Now().Add(d)
					if err := compactAll(ctx, c, false); err != nil {
						return err
					}
					return sleep(ctx, time.Until(end))
				})
				return float64(len(out.latencies)), out.latencies, err
			}
			if _, _, err := period(); err != nil {
				return measurement{}, err
			}
			return s.metered(ctx, period)
		})
	})
	return func(ctx context.Context, s *server) (_ measurement, err error) {
		if s.dataset.period == (measurement{}) {
			s.dataset.period, err = periods(ctx, s)
		}
		return s.dataset.period, err
	}
}

// steadyWrites renews the nodes' Leases and updates Pods. Each caller writes once a second, so a slow answer does not
// hold back other writes.
func steadyWrites(c *client, pods *objects) load {
	const (
		podEvery = restWrites / restUpdates
		stride   = 7919 // a prime, so that the updates are spread over all Pods
	)
	var renewals, updates atomic.Int64
	buffers := make([][bufferBytes]byte, restUpdates)
	return load{callers: restWrites, perSecond: restWrites, op: func(ctx context.Context, i int, _ *rand.Rand) error {
		if i%podEvery != 0 {
			node := int(renewals.Add(1) % restNodes)
			return c.put(ctx, i, string(leaseKey(node)), renewedLease(node, restLeaseBytes))
		}
		n := int(updates.Add(1))
		key, value, err := pods.maker(buffers[i/podEvery][:], n*stride%pods.count, 1+n/pods.count)
		if err != nil {
			return err
		}
		return c.put(ctx, i, string(key), value)
	}}
}

// renewedLease returns a value that is like a Lease in what it shares. Most of it is the same for all nodes, two UIDs
// are the node's own, and the time is new.
func renewedLease(node, size int) []byte {
	const timeBytes = 16
	lease := value(size-timeBytes, rand.New(rand.NewPCG(1, 1)))
	copy(lease, hash(node))
	return fmt.Appendf(lease, "%0*x", timeBytes, time.Now().UnixNano())
}
