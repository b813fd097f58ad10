// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// unit is what a row's value is counted in.
type unit string

const (
	perSecond    unit = "ops/s"
	ofBefore     unit = "of before"
	ofValues     unit = "of the values"
	milliseconds unit = "ms"
	megabytes    unit = "MB"
	timesAsFast  unit = "times as fast"
	bytesWritten unit = "bytes"
	bytesSent    unit = "bytes"
	requestCount unit = "requests"
)

// row is a workload.
type row struct {
	name, title string
	unit        unit
	needs       ability
	setup
	run func(ctx context.Context, s *server) (measurement, error)
}

// setup is the server that a row wants. Rows of the same setup that follow each other share a server, in their
// order; a row that wants neither pods nor objects has a server of its own.
type setup struct {
	members int
	pods    int      // of 1 KiB, which are in the store before
	objects *objects // which the rows write themselves
	// turns is how often a round measures the row while the servers of all peers run, on one after the other. If it is
	// 0, a peer does all rows of the store before the next one starts.
	turns int
	// grouped gives each member a cgroup without a limit, if this program may make one.
	grouped bool
}

// sameStore says whether two setups want the same server.
func (s setup) sameStore(other setup) bool {
	return s.members == other.members && s.pods == other.pods && s.objects == other.objects
}

// The setups of an empty store.
var (
	single = setup{members: 1}
	trio   = setup{members: 3}
)

// fewPods are enough where the store's size does not matter.
const fewPods = 1000

// allRows are the workloads of a table, in its order.
func allRows(cfg config) []row {
	return slices.Concat(watchedRows(cfg), realRows(cfg), smallRows(cfg), logRows(cfg.manyPods), etcdWALRows(cfg.walMB),
		ctlRows(cfg), restRows(cfg), hugeRows(cfg))
}

// smallRows are the workloads with values of up to 1 KiB, without TLS.
func smallRows(cfg config) []row {
	var (
		d     = cfg.duration
		some  = thousands(cfg.pods)
		many  = thousands(cfg.manyPods)
		pods  = cfg.pods
		manyP = cfg.manyPods
		usual = setup{members: 1, pods: pods}
		big   = setup{members: 1, pods: manyP}
	)
	return []row{
		{"put-1", "put, 1 client, 256 B", perSecond, keyValue, single, putLoad{1, 1, 256, d}.run},
		{"put-100", "put, 100 clients on 10 connections, 1 KiB", perSecond, keyValue, single, putLoad{100, 10, 1024, d}.run},
		{"put-1000", "put, 1000 clients on 100 connections, 256 B",
			perSecond, keyValue, single, putLoad{1000, 100, 256, d}.run},
		{"put-bytes", "bytes to disk for a put of 1 KiB, 100 clients",
			bytesWritten, keyValue, single, bytesOf(putLoad{100, 10, 1024, d}.run)},
		{"lease-update", "optimistic update of 1000 node Leases, 100 clients, 320 B",
			perSecond, batching, single, leaseLoad{1000, 100, 0, d}.run},
		{"put-3", "three members: put, 100 clients on 10 connections, 1 KiB",
			perSecond, clustering, trio, putLoad{100, 10, 1024, d}.run},
		{"lease-update-3", "three members: optimistic update of 1000 node Leases, 100 clients",
			perSecond, clustering, trio, leaseLoad{1000, 100, 0, d}.run},
		{"lease-worker-3", "three members: the same by 1 client",
			perSecond, clustering, trio, leaseLoad{1000, 1, 0, d}.run},
		{"lease-workers-3", "three members: the same by 4 clients",
			perSecond, clustering, trio, leaseLoad{1000, 4, 0, d}.run},
		{"lease-small-3", "three members: p99 of the updates of 500 node Leases, each every 10 s",
			milliseconds, clustering, trio, p99Of(leaseLoad{500, 10, 50, d}.run)},
		{"get-3", "three members: linearizable get, 100 clients",
			perSecond, clustering, setup{members: 3, pods: fewPods}, getLoad{100, fewPods, d}.run},
		{"watch-latency", "watch latency p50, 1 watcher, 500 puts/s",
			milliseconds, watching, single, watchLoad{1, 500, d}.run},
		{"watch-fanout", "watch latency p50, 50 watchers, 200 puts/s",
			milliseconds, watching, single, watchLoad{50, 200, d}.run},
		{"lease-renewal", "p99 of the updates of " + thousands(cfg.nodes) + " node Leases, each every 10 s",
			milliseconds, batching, single, p99Of(leaseLoad{cfg.nodes, leaseCallers, cfg.nodes / 10, d}.run)},
		{"revoke", "longest put beside the revocation of a lease with " + thousands(pods/2) + " keys",
			milliseconds, watching, single, revocationStall(pods/2, d)},
		{"revoke-many", "longest put beside the revocation of a lease with " + thousands(manyP/3) + " keys",
			milliseconds, watching, single, revocationStall(manyP/3, d)},
		{"expiry", "delay of lease expiries p99, " + thousands(expiriesPerSecond) + " a second",
			milliseconds, watching, single, expiryDelay(d)},
		{"compaction", "time that puts lose to a compaction of " + many + " versions",
			milliseconds, compacting, single, besideCompaction(manyP, d)},
		{"compaction-cpu", "CPU time of a compaction of 6 MB of Secrets", milliseconds, compacting, single, compactionCPU},
		{"history", "update of a Pod of 1 KiB, 100 clients, beside compactions", perSecond, compacting, single, updatePods(d)},
		{"history-size", "history of " + thousands(manyP) + " updates of " + thousands(pods/4) + " Pods on the disk",
			megabytes, remembering, single, historySize(pods/4, manyP)},
		{"streams", "put, 100 clients, 1 KiB, beside " + thousands(pods/2) + " watch streams of which half hang",
			perSecond, watching, single, besideStreams(pods/2, d)},
		{"range-stream", "list " + some + " pods of 10 kB by RangeStream", milliseconds, watching, single, streamPods(pods)},

		{"get-1", "linearizable get, 1 client", perSecond, keyValue, usual, getLoad{1, pods, d}.run},
		{"get-100", "linearizable get, 100 clients", perSecond, keyValue, usual, getLoad{100, pods, d}.run},
		{"page", "list page of 500 x 1 KiB, " + some + " pods, 4 clients", perSecond, keyValue, usual, pageLoad(d)},
		{"count", "count, " + some + " pods, 4 clients", perSecond, keyValue, usual, countLoad(d)},
		{"list", "list all " + some + " pods in one answer, 1 client", perSecond, keyValue, usual, listLoad(d)},

		{"load", "load " + many + " pods, 200 clients", perSecond, restarting, single, loadRate(manyP)},
		{"start", "start to healthy, " + many + " pods", milliseconds, restarting, big, startTime},
		{"start-memory", "memory after that start", megabytes, restarting, big, startMemory},
		{"disk", "data directory with " + many + " pods", megabytes, restarting, big, diskSize},
		{"page-many", "list page of 500 x 1 KiB, " + many + " pods, 4 clients", perSecond, keyValue, big, pageLoad(d)},
		{"count-many", "count, " + many + " pods, 4 clients", perSecond, keyValue, big, countLoad(d)},
		{"full-list", "p99 of 1000 puts/s beside lists of all " + many + " pods",
			ofBefore, maintaining, big, besideFullList(d)},
		{"snapshot-memory", "growth of the resident memory during a snapshot, " + many + " pods",
			megabytes, maintaining, big, snapshotMemory},
		{"snapshot", "snapshot for a client, " + many + " pods", milliseconds, maintaining, big, snapshotTime},
		{"snapshot-stall", "longest write during a snapshot, " + many + " pods",
			milliseconds, maintaining, big, snapshotStall},
		{"join", "start of a new member until it has " + many + " pods", milliseconds, clustering, big, joinTime},
		{"defrag", "longest write during defragmentation, " + many + " pods",
			milliseconds, maintaining, big, defragStall(d)},
	}
}

// thousands prints n with a comma before each three digits.
func thousands(n int) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", thousands(n/1000), n%1000)
}

// inMilliseconds is the value of a row that is a time.
func inMilliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// startTime is the time that the server's start took.
func startTime(ctx context.Context, s *server) (measurement, error) {
	m, err := startMemory(ctx, s)
	m.value = inMilliseconds(s.startup)
	return m, err
}

// startMemory is the memory of a server that has started and not been asked anything since.
func startMemory(ctx context.Context, s *server) (measurement, error) {
	u, err := s.rest(ctx)
	return measurement{
		value: float64(u.memoryBytes) / 1e6,
		cpu:   u.cpu, writtenBytes: float64(u.writtenBytes), memoryBytes: u.memoryBytes,
	}, err
}

// diskSize is the size of the data directory when the server is at rest, in megabytes.
func diskSize(ctx context.Context, s *server) (measurement, error) {
	m, err := startMemory(ctx, s) // waits for the rest
	if err != nil {
		return m, err
	}
	use, err := diskUseOf(s.dataDir)
	m.value = float64(use.bytes) / 1e6
	return m, err
}

// p99Of makes a row of the 99th percentile of another one's latency, in milliseconds.
func p99Of(run func(context.Context, *server) (measurement, error)) func(context.Context, *server) (measurement, error) {
	return func(ctx context.Context, s *server) (measurement, error) {
		m, err := run(ctx, s)
		m.value = inMilliseconds(m.p99)
		return m, err
	}
}

// bytesOf makes a row of the bytes that another one writes.
func bytesOf(run func(context.Context, *server) (measurement, error)) func(context.Context, *server) (measurement, error) {
	return func(ctx context.Context, s *server) (measurement, error) {
		m, err := run(ctx, s)
		m.value = m.writtenBytes
		return m, err
	}
}
