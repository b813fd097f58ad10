// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"time"
)

// unit is what a row's value is counted in.
type unit string

const (
	perSecond    unit = "ops/s"
	ofBefore     unit = "of before"
	milliseconds unit = "ms"
	megabytes    unit = "MB"
	timesAsFast  unit = "times as fast"
	bytesWritten unit = "bytes"
)

// row is a workload.
type row struct {
	name, title string
	unit        unit
	needs       ability
	// members of the cluster.
	members int
	// pods are in the store before. Rows of the same number that follow each other share a server, in
	// their order; a row that wants none has a server of its own.
	pods int
	run  func(ctx context.Context, s *server) (measurement, error)
}

// fewPods are enough where the store's size does not matter.
const fewPods = 1000

// allRows are the workloads of a table, in its order.
func allRows(cfg config) []row {
	var (
		d     = cfg.duration
		some  = thousands(cfg.pods)
		many  = thousands(cfg.manyPods)
		pods  = cfg.pods
		manyP = cfg.manyPods
	)
	return append([]row{
		{"put-1", "put, 1 client, 256 B", perSecond, keyValue, 1, 0, putLoad{1, 1, 256, d}.run},
		{"put-100", "put, 100 clients on 10 connections, 1 KiB", perSecond, keyValue, 1, 0, putLoad{100, 10, 1024, d}.run},
		{"put-1000", "put, 1000 clients on 100 connections, 256 B",
			perSecond, keyValue, 1, 0, putLoad{1000, 100, 256, d}.run},
		{"put-bytes", "bytes to disk for a put of 1 KiB, 100 clients",
			bytesWritten, keyValue, 1, 0, bytesOf(putLoad{100, 10, 1024, d}.run)},
		{"lease-update", "optimistic update of 1000 node Leases, 100 clients, 320 B",
			perSecond, keyValue, 1, 0, leaseLoad{1000, 100, 0, d}.run},
		{"put-3", "three members: put, 100 clients on 10 connections, 1 KiB",
			perSecond, clustering, 3, 0, putLoad{100, 10, 1024, d}.run},
		{"lease-update-3", "three members: optimistic update of 1000 node Leases, 100 clients",
			perSecond, clustering, 3, 0, leaseLoad{1000, 100, 0, d}.run},
		{"get-3", "three members: linearizable get, 100 clients",
			perSecond, clustering, 3, fewPods, getLoad{100, fewPods, d}.run},
		{"watch-latency", "watch latency p50, 1 watcher, 500 puts/s",
			milliseconds, watching, 1, 0, watchLoad{1, 500, d}.run},
		{"watch-fanout", "watch latency p50, 50 watchers, 200 puts/s",
			milliseconds, watching, 1, 0, watchLoad{50, 200, d}.run},
		{"lease-renewal", "p99 of the updates of " + thousands(cfg.nodes) + " node Leases, each every 10 s",
			milliseconds, keyValue, 1, 0, p99Of(leaseLoad{cfg.nodes, leaseCallers, cfg.nodes / 10, d}.run)},
		{"revoke", "longest put beside the revocation of a lease with " + thousands(pods/2) + " keys",
			milliseconds, watching, 1, 0, revocationStall(pods/2, d)},
		{"revoke-many", "longest put beside the revocation of a lease with " + thousands(manyP/3) + " keys",
			milliseconds, watching, 1, 0, revocationStall(manyP/3, d)},
		{"expiry", "delay of lease expiries p99, " + thousands(expiriesPerSecond) + " a second",
			milliseconds, watching, 1, 0, expiryDelay(d)},
		{"compaction", "time that puts lose to a compaction of " + many + " versions",
			milliseconds, compacting, 1, 0, besideCompaction(manyP, d)},
		{"history", "update of a Pod of 1 KiB, 100 clients, beside compactions", perSecond, compacting, 1, 0, updatePods(d)},
		{"history-size", "history of " + thousands(manyP) + " updates of " + thousands(pods/4) + " Pods on the disk",
			megabytes, remembering, 1, 0, historySize(pods/4, manyP)},
		{"streams", "put, 100 clients, 1 KiB, beside " + thousands(pods/2) + " watch streams of which half hang",
			perSecond, watching, 1, 0, besideStreams(pods/2, d)},
		{"range-stream", "list " + some + " pods of 10 kB by RangeStream", milliseconds, watching, 1, 0, streamPods(pods)},

		{"get-1", "linearizable get, 1 client", perSecond, keyValue, 1, pods, getLoad{1, pods, d}.run},
		{"get-100", "linearizable get, 100 clients", perSecond, keyValue, 1, pods, getLoad{100, pods, d}.run},
		{"page", "list page of 500 x 1 KiB, " + some + " pods, 4 clients", perSecond, keyValue, 1, pods, pageLoad(d)},
		{"count", "count, " + some + " pods, 4 clients", perSecond, keyValue, 1, pods, countLoad(d)},
		{"list", "list all " + some + " pods in one answer, 1 client", perSecond, keyValue, 1, pods, listLoad(d)},

		{"load", "load " + many + " pods, 200 clients", perSecond, restarting, 1, 0, loadRate(manyP)},
		{"start", "start to healthy, " + many + " pods", milliseconds, restarting, 1, manyP, startTime},
		{"start-memory", "memory after that start", megabytes, restarting, 1, manyP, startMemory},
		{"disk", "data directory with " + many + " pods", megabytes, restarting, 1, manyP, diskSize},
		{"page-many", "list page of 500 x 1 KiB, " + many + " pods, 4 clients", perSecond, keyValue, 1, manyP, pageLoad(d)},
		{"count-many", "count, " + many + " pods, 4 clients", perSecond, keyValue, 1, manyP, countLoad(d)},
		{"full-list", "p99 of 1000 puts/s beside lists of all " + many + " pods",
			ofBefore, maintaining, 1, manyP, besideFullList(d)},
		{"snapshot-memory", "growth of the resident memory during a snapshot, " + many + " pods",
			megabytes, maintaining, 1, manyP, snapshotMemory},
		{"snapshot", "snapshot for a client, " + many + " pods", milliseconds, maintaining, 1, manyP, snapshotTime},
		{"snapshot-stall", "longest write during a snapshot, " + many + " pods",
			milliseconds, maintaining, 1, manyP, snapshotStall},
		{"join", "start of a new member until it has " + many + " pods", milliseconds, clustering, 1, manyP, joinTime},
		{"defrag", "longest write during defragmentation, " + many + " pods",
			milliseconds, maintaining, 1, manyP, defragStall(d)},
	}, logRows(manyP)...)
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
	_, size, err := diskUse(s.dataDir)
	m.value = float64(size) / 1e6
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
