// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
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
	restPodEvery   = restWrites / restUpdates // of so many callers, one updates Pods
)

// restRows are the workloads of a large cluster in its steady state. They exist only if -rest is set.
func restRows(cfg config) []row {
	if !cfg.rest {
		return nil
	}
	n := cfg.restPods
	store := setup{members: cfg.members, grouped: true, objects: &objects{count: n, bytes: realPodBytes, prepare: realPods(restReplicas)}}
	part := func(of func(*steadyPeriod) measurement) runner { return secondPeriod(cfg.restPeriod, of) }
	period := part(func(p *steadyPeriod) measurement { return p.all })
	// The other columns would be the same in each row of the period, so only that of the latency has them.
	only := func(figure func(m measurement) float64) runner {
		return func(ctx context.Context, s *server) (measurement, error) {
			m, err := period(ctx, s)
			return measurement{value: figure(m)}, err
		}
	}
	return slices.Concat([]row{
		{"rest-load", loadTitle(store, restReplicas), perSecond, compacting, store, loadObjects},
		{"rest-compaction", "CPU time of a compaction that removes none of those Pods",
			milliseconds, compacting, store, idleCompaction},
		{"rest-cpu", fmt.Sprintf("CPU time of %g s in steady state: %d writes a second, a watch at each member, and a compaction",
			cfg.restPeriod.Seconds(), restWrites),
			milliseconds, compacting, store, only(func(m measurement) float64 { return inMilliseconds(m.cpu) * m.value })},
		{"rest-bytes", "written to the disk in that time",
			megabytes, compacting, store, only(func(m measurement) float64 { return m.writtenBytes * m.value / 1e6 })},
		{"rest-syncs", "syncs of the WAL in that time",
			perSecond, compacting, store, part(func(p *steadyPeriod) measurement { return p.syncs })},
		{"rest-latency", "p99 of those writes", milliseconds, compacting, store, p99Of(period)},
		{"rest-pods", "p99 of the Pods among them",
			milliseconds, compacting, store, p99Of(part(func(p *steadyPeriod) measurement { return p.pods }))},
		{"rest-heartbeats", "p99 of the nodes' heartbeats among them",
			milliseconds, compacting, store, p99Of(part(func(p *steadyPeriod) measurement { return p.heartbeats }))},
		{"rest-events", "p99 of the delay of all events", milliseconds, compacting, store, eventsOf(period)},
	},
		memoryRows("rest-", "after that time", store, period),
		// The streams come first, because the memory of whole pages takes a while to be returned.
		cacheCheckRows(store, "stream", "as streams (since 1.37)", streamedPage),
		cacheCheckRows(store, "pages", "in whole pages (1.34 to 1.36)", wholePage),
	)
}

// markCompaction writes a key, as kube-apiserver does before a compaction, so that there is a new revision.
func markCompaction(ctx context.Context, c *client) (int64, error) {
	return putObject(ctx, c.kv(0), []byte("compact_rev_key"), nil)
}

// compactAll compacts all that came before, and returns when the first member has done the work.
func compactAll(ctx context.Context, c *client) error {
	revision, err := markCompaction(ctx, c)
	if err == nil {
		_, err = c.kv(0).Compact(ctx, &pb.CompactionRequest{Revision: revision, Physical: true})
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
			m, err = s.metered(ctx, func() (float64, latencies, error) { return 0, nil, compactAll(ctx, c) })
			if err != nil {
				return m, err
			}
		}
		m.value = inMilliseconds(m.cpu)
		s.dataset.compaction = m
		return m, nil
	})
}

// steadyPeriod has the figures of a period of the steady state.
type steadyPeriod struct {
	all              measurement // the value is the number of writes
	pods, heartbeats measurement // only latencies
	syncs            measurement // in a second
}

// secondPeriod runs two periods of the steady state, unless an earlier row has. It returns a part of the second one,
// whose compaction has the writes of a period to remove, as all later ones would.
func secondPeriod(d time.Duration, part func(*steadyPeriod) measurement) runner {
	return after(idleCompaction, func(ctx context.Context, s *server) (measurement, error) {
		if s.dataset.period != nil {
			return part(s.dataset.period), nil
		}
		return s.withClient(len(s.addresses), func(c *client) (_ measurement, err error) {
			for range 2 {
				if s.dataset.period, err = s.steadyPeriod(ctx, c, compactAndWait(c, d)); err != nil {
					return measurement{}, err
				}
			}
			return part(s.dataset.period), nil
		})
	})
}

// steadyWriter renews the nodes' Leases and updates Pods.
type steadyWriter struct {
	renewals, updates atomic.Int64
}

// periodJob runs beside the writes of a period. It gets the last revision before them.
type periodJob func(ctx context.Context, revision int64) error

// compactAndWait begins a compaction, and takes d.
func compactAndWait(c *client, d time.Duration) periodJob {
	return func(ctx context.Context, revision int64) error {
		end := time.Now().Add(d)
		if _, err := c.kv(0).Compact(ctx, &pb.CompactionRequest{Revision: revision}); err != nil {
			return err
		}
		return sleep(ctx, time.Until(end))
	}
}

// steadyPeriod writes for as long as work takes. Each caller writes once a second, so a slow answer does not hold back
// other writes.
func (s *server) steadyPeriod(ctx context.Context, c *client, work periodJob) (*steadyPeriod, error) {
	syncsBefore, err := s.walSyncs(ctx)
	if err != nil {
		return nil, err
	}
	var out outcome
	buffers := make([][bufferBytes]byte, restUpdates)
	all, err := s.watched(ctx, c, func(events *watchCaches) (latencies, error) {
		// Before the period's writes, because the event of a compacted revision may lack the previous version.
		revision, err := markCompaction(ctx, c)
		if err != nil {
			return nil, err
		}
		writes := load{callers: restWrites, perSecond: restWrites, op: func(ctx context.Context, i int, _ *rand.Rand) error {
			key, value, err := s.dataset.steady.next(s.dataset.objects, i, buffers[i/restPodEvery][:])
			if err != nil {
				return err
			}
			start := time.Now()
			written, err := putObject(ctx, c.kv(i), key, value)
			events.expect(written, start)
			return err
		}}
		out, err = writes.during(ctx, func(ctx context.Context) error { return work(ctx, revision) })
		return out.latencies, err
	}, func(writes int, _ time.Duration) float64 { return float64(writes) })
	if err != nil {
		return nil, err
	}
	if all.memory, err = s.memory(); err != nil {
		return nil, err
	}
	syncs, err := s.walSyncs(ctx)
	p := &steadyPeriod{all: all, syncs: measurement{value: (syncs - syncsBefore) / out.elapsed.Seconds()}}
	p.pods, p.heartbeats = splitLatencies(out)
	return p, err
}

// splitLatencies returns the latencies of a period's two kinds of writes.
func splitLatencies(out outcome) (pods, heartbeats measurement) {
	var ofPods, ofNodes latencies
	for caller, own := range out.byCaller {
		if caller%restPodEvery == 0 {
			ofPods = append(ofPods, own...)
		} else {
			ofNodes = append(ofNodes, own...)
		}
	}
	pods = measurement{p50: ofPods.percentile(.5), p99: ofPods.percentile(.99)}
	heartbeats = measurement{p50: ofNodes.percentile(.5), p99: ofNodes.percentile(.99)}
	return pods, heartbeats
}

// walSyncs returns how often the members have synced their WALs.
func (s *server) walSyncs(ctx context.Context) (sum float64, _ error) {
	for i := range s.addresses {
		series, err := s.metrics(ctx, i)
		if err != nil {
			return 0, err
		}
		sum += series["etcd_disk_wal_fsync_duration_seconds_count"]
	}
	return sum, nil
}

// next returns what a caller writes next.
func (w *steadyWriter) next(pods *objects, caller int, buffer []byte) (key, value []byte, err error) {
	const stride = 7919 // a prime, so that the updates are spread over all Pods
	if caller%restPodEvery != 0 {
		node := int(w.renewals.Add(1) % restNodes)
		return leaseKey(node), renewedLease(node, restLeaseBytes), nil
	}
	n := int(w.updates.Add(1))
	return pods.maker(buffer, n*stride%pods.count, 1+n/pods.count)
}

// renewedLease returns a value that is like a Lease in what it shares. Most of it is the same for all nodes, two UIDs
// are the node's own, and the time is new.
func renewedLease(node, size int) []byte {
	const timeBytes = 16
	lease := value(size-timeBytes, rand.New(rand.NewPCG(1, 1)))
	copy(lease, hash(node))
	return fmt.Appendf(lease, "%0*x", timeBytes, time.Now().UnixNano())
}
