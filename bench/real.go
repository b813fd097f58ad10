// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// encrypted is how a value begins that kube-apiserver has encrypted.
const encrypted = "k8s:enc:aesgcm:v1:key1:"

// realRows are the workloads with objects of real size.
func realRows(cfg config) []row {
	var (
		n      = cfg.realPods
		pods   = &objects{count: n, bytes: realPodBytes, prepare: realPods(replicas)}
		one    = setup{members: 1, objects: pods}
		three  = setup{members: 3, objects: pods}
		create = fmt.Sprintf("create %s Pods of 10.5 kB, %d clients, mutual TLS", thousands(n), objectWriters)
		update = updateObjects(n, 1, 2)
	)
	rows := []row{
		{"real-load", create, perSecond, keyValue, one, loadObjects},
		{"real-bytes", "written to the disk by that load", megabytes, keyValue, one, loadBytes},
		{"real-size", "store after that load", megabytes, restarting, one, sizeAfter(loadObjects)},
		{"real-ratio", "that store against its values", ofValues, restarting, one, storeRatio},
		{"real-list", "list all those Pods after a start, nothing cached", milliseconds, restarting, one, after(restartOnce, coldList)},
		{"real-update", "update each of those Pods twice", perSecond, keyValue, one, update},
		{"real-size-updated", "store after those updates", megabytes, restarting, one, sizeAfter(update)},
		{"real-compaction", "time that puts lose to a compaction of those updates",
			milliseconds, compacting, one, after(update, compactObjects(cfg.duration))},
		{"real-load-3", "three members: " + create, perSecond, clustering, three, loadObjects},
		{"real-bytes-3", "three members: written to the disks by that load", megabytes, clustering, three, loadBytes},
		{"real-size-3", "three members: stores after that load", megabytes, clustering, three, sizeAfter(loadObjects)},
		{"real-compaction-3", "three members: time that puts lose to a compaction of two updates of each of those Pods",
			milliseconds, compacting, three, after(update, compactObjects(cfg.duration))},
	}
	for _, other := range []struct {
		name, title string
		objects     objects
	}{
		{"custom", "custom resources in JSON", objects{count: n / 4, bytes: 3500, prepare: customResources}},
		{"secrets", "encrypted Secrets of 0.5 to 8 kB",
			objects{count: n / 4, bytes: 2700, prepare: randomValues("secrets", encrypted, 500, 8000)}},
		// Just over half of a page of 32 KiB, and just over four pages of 4 KiB.
		{"awkward", "encrypted Secrets of 16.5 kB",
			objects{count: n / 10, bytes: 16_500, prepare: randomValues("secrets", encrypted, 16_500, 16_500)}},
		{"random", "random values of 10.5 kB",
			objects{count: n / 4, bytes: realPodBytes, prepare: randomValues("configmaps", "", realPodBytes, realPodBytes)}},
		{"mixed", "random values of 1 to 100 kB",
			objects{count: n / 10, bytes: 21_500, prepare: randomValues("configmaps", "", 1000, 100_000)}},
	} {
		other.objects.count = max(other.objects.count, 1)
		own := setup{members: 1, objects: &other.objects}
		rows = append(rows,
			row{other.name + "-load", "create " + thousands(other.objects.count) + " " + other.title, perSecond, keyValue, own, loadObjects},
			row{other.name + "-ratio", "that store against its values", ofValues, restarting, own, storeRatio})
	}
	return rows
}

// hugeRows are the workloads of a store that may be larger than the memory. They exist only if -huge-pods is set.
func hugeRows(cfg config) []row {
	n := cfg.hugePods
	d := cfg.duration
	if n == 0 {
		return nil
	}
	huge := setup{members: 1, objects: &objects{count: n, bytes: realPodBytes, prepare: realPods(replicas)}}
	updated := max(n/10, 1)
	return []row{
		{"huge-load", fmt.Sprintf("create %s Pods of 10.5 kB, %d clients, mutual TLS", thousands(n), objectWriters),
			perSecond, maintaining, huge, loadObjects},
		{"huge-size", "store after that load", megabytes, maintaining, huge, sizeAfter(loadObjects)},
		{"huge-start", "start to healthy, nothing cached", milliseconds, maintaining, huge, after(restartOnce, startTime)},
		{"huge-memory", "memory after that start", megabytes, maintaining, huge, after(restartOnce, startMemory)},
		{"huge-page", "list page of 500 of those Pods, 4 clients", perSecond, maintaining, huge, after(loadObjects, pageLoad(d))},
		{"huge-compaction", "time that puts lose to a compaction of " + thousands(updated) + " updates of those Pods",
			milliseconds, maintaining, huge, after(updateObjects(updated, 1), compactObjects(d))},
		{"huge-snapshot", "snapshot of that store for a client", milliseconds, maintaining, huge, after(loadObjects, snapshotTime)},
		{"huge-join", "start of a new member until it has that store", milliseconds, maintaining, huge, after(loadObjects, joinTime)},
	}
}

// loadBytes is what the load has written to the disk, in megabytes.
func loadBytes(ctx context.Context, s *server) (measurement, error) {
	m, err := loadObjects(ctx, s)
	return measurement{value: m.writtenBytes * float64(s.dataset.count) / 1e6}, err
}

// sizeAfter is the size of the members' stores after some writes, in megabytes. It stops the server: while one runs,
// SQLite's -wal file has whatever has come since the last checkpoint.
func sizeAfter(writes runner) runner {
	return func(ctx context.Context, s *server) (measurement, error) {
		if _, err := writes(ctx, s); err != nil {
			return measurement{}, err
		}
		if err := s.pause(); err != nil {
			return measurement{}, err
		}
		size, err := s.storeBytes()
		return measurement{value: float64(size) / 1e6}, err
	}
}

// storeRatio is the size of the store after the load, divided by that of the values.
func storeRatio(ctx context.Context, s *server) (measurement, error) {
	m, err := sizeAfter(loadObjects)(ctx, s)
	m.value *= 1e6 / float64(s.dataset.valueBytes)
	return m, err
}

// restartOnce starts the loaded server again as after a boot, unless an earlier row has.
func restartOnce(ctx context.Context, s *server) (measurement, error) {
	if _, err := loadObjects(ctx, s); err != nil || s.dataset.restarted {
		return measurement{}, err
	}
	s.dataset.restarted = true
	err := s.pause()
	if err == nil {
		err = s.dropCache()
	}
	if err == nil {
		err = s.start(ctx)
	}
	return measurement{}, err
}

// coldList is the time of a list of all Pods, in the largest pages that kube-apiserver asks for. What the start has
// read is dropped from the page cache first.
func coldList(ctx context.Context, s *server) (measurement, error) {
	return s.withClient(1, func(c *client) (measurement, error) {
		if _, err := s.rest(ctx); err != nil {
			return measurement{}, err
		}
		if err := s.dropCache(); err != nil {
			return measurement{}, err
		}
		return s.metered(ctx, func() (float64, latencies, error) {
			start := time.Now()
			got, err := listInPages(ctx, c.kv(0))
			if err == nil && got != s.dataset.count {
				err = fmt.Errorf("a list of %d pods out of %d", got, s.dataset.count)
			}
			return inMilliseconds(time.Since(start)), nil, err
		})
	})
}

// listInPages lists all pods at one revision, and returns their number.
func listInPages(ctx context.Context, kv pb.KVClient) (int, error) {
	return listRange(ctx, kv, wholePage, allPods())
}

// compactObjects is the time that puts lose to a compaction of all versions but the newest.
func compactObjects(d time.Duration) runner {
	return func(ctx context.Context, s *server) (measurement, error) {
		return s.withClient(10, func(c *client) (measurement, error) {
			if _, err := s.rest(ctx); err != nil {
				return measurement{}, err
			}
			return compactionLoss(ctx, s, c, slices.Max(s.dataset.revisions), d)
		})
	}
}
