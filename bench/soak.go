// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const (
	// soakLoad is the part of a server's capacity that a soak uses.
	soakLoad = 0.6
	// soakLines is about how many lines a soak prints for each server, soakCompactions how many compactions it makes:
	// one in five minutes of an hour, as kube-apiserver does.
	soakLines       = 360
	soakCompactions = 12
)

// soak runs mixed requests on each peer for cfg.soak. It writes what the server holds, and how fast it is, as lines of
// CSV to out.
func soak(ctx context.Context, cfg config, peers []*peer, dir string, out io.Writer) error {
	fmt.Fprintln(out, "server,seconds,requests_per_second,p50_ms,p99_ms,cpu_us_per_request,resident_mb,sqlite_wal_mb,disk_mb")
	for _, p := range peers {
		if !p.can(maintaining) {
			continue
		}
		data := filepath.Join(dir, p.name+".data")
		s, err := startServer(ctx, p, data, single)
		if err != nil {
			return err
		}
		err = soakServer(ctx, cfg, s, data, out)
		if err != nil {
			err = errors.Join(fmt.Errorf("%s: %w", p.name, err), s.logTail())
		}
		if err := errors.Join(err, s.stop()); err != nil {
			return err
		}
	}
	return nil
}

func soakServer(ctx context.Context, cfg config, s *server, data string, out io.Writer) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := loadPods(ctx, s, cfg.pods); err != nil {
		return err
	}
	c, err := dial(s.addresses, 10)
	if err != nil {
		return err
	}
	defer c.close()
	for i := range 3 { // as many API servers
		w, err := startWatcher(ctx, c, i, "/registry/", "/registry0")
		if err != nil {
			return err
		}
		go w.drain()
	}
	op, err := mixedRequests(ctx, c, cfg.pods)
	if err != nil {
		return err
	}
	requests := load{callers: 100, duration: cfg.duration, op: op}
	capacity, err := requests.run(ctx)
	if err != nil {
		return err
	}
	requests.perSecond = max(int(soakLoad*capacity.rate()), 1)
	requests.duration = max(cfg.soak/soakLines, time.Second)
	compacted := make(chan error, 1)
	go func() { compacted <- compactEvery(ctx, c, cfg.soak/soakCompactions) }()
	for began := time.Now(); time.Since(began) < cfg.soak; {
		before, err := s.usage()
		if err != nil {
			return err
		}
		o, err := requests.run(ctx)
		if err != nil {
			return err
		}
		u, err := s.usage()
		if err != nil {
			return err
		}
		wal, all, err := diskUse(data)
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "%s,%.0f,%.0f,%.2f,%.2f,%.1f,%.1f,%.1f,%.1f\n", s.peer.name, time.Since(began).Seconds(), o.rate(),
			inMilliseconds(o.latencies.percentile(.5)), inMilliseconds(o.latencies.percentile(.99)),
			float64(u.cpu-before.cpu)/float64(time.Microsecond)/float64(max(len(o.latencies), 1)),
			float64(u.memoryBytes)/1e6, float64(wal)/1e6, float64(all)/1e6)
		select {
		case err := <-compacted:
			return err
		default:
		}
	}
	return nil
}

// mixedRequests are those of a busy control plane: of 100 requests, 60 renew node Leases, 20 put pods, 19 get pods, and
// one lists a page of them.
func mixedRequests(ctx context.Context, c *client, pods int) (operation, error) {
	const callers, own = 100, 10
	revisions, err := fill(ctx, c, callers*own, func(n int) *pb.PutRequest {
		return &pb.PutRequest{Key: leaseKey(n), Value: anyValue(leaseBytes)}
	})
	return func(ctx context.Context, i int, rng *rand.Rand) error {
		switch dice := rng.IntN(100); {
		case dice < 60:
			n := i*own + rng.IntN(own)
			revision, err := updateLease(ctx, c, n, revisions[n], anyValue(leaseBytes))
			revisions[n] = revision
			return err
		case dice < 80:
			return c.put(ctx, i, podKey(rng.IntN(pods)), anyValue(podBytes))
		case dice < 99:
			_, err := c.kv(i).Range(ctx, &pb.RangeRequest{Key: []byte(podKey(rng.IntN(pods)))})
			return err
		default:
			r := allPods()
			r.Limit = 500
			_, err := c.kv(i).Range(ctx, r)
			return err
		}
	}, err
}

// compactEvery compacts what is older than the last time, as kube-apiserver does. It returns the first error.
func compactEvery(ctx context.Context, c *client, interval time.Duration) error {
	for last, compacted := int64(0), int64(0); ; {
		if err := sleep(ctx, interval); err != nil {
			return err
		}
		now, err := c.kv(0).Range(ctx, &pb.RangeRequest{Key: []byte("revision")})
		if err == nil && last > compacted { // at a low rate, there may be no new revision
			_, err = c.kv(0).Compact(ctx, &pb.CompactionRequest{Revision: last})
			compacted = last
		}
		if err != nil {
			return err
		}
		last = now.Header.Revision
	}
}

// diskUse returns the bytes of SQLite's -wal files below a folder, and of all files.
func diskUse(dir string) (wal, all int64, err error) {
	err = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if errors.Is(err, fs.ErrNotExist) {
			return nil // removed since
		}
		if err == nil {
			all += info.Size()
			if strings.HasSuffix(path, "-wal") {
				wal += info.Size()
			}
		}
		return err
	})
	return wal, all, err
}
