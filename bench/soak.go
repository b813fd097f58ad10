// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const (
	// soakDay stands for a day, and soakCycle for the five minutes between two compactions of kube-apiserver.
	soakDay   = 2 * time.Minute
	soakCycle = soakDay / 288
)

// soakFlags make the WAL reach its limit within the first days, and make a stopped member need a snapshot.
var soakFlags = []string{"--enable-pprof", "--max-wals=2", "--snapshot-count=200", "--snapshot-catchup-entries=100"}

// soaker writes the time line of each peer to out, and what it has checked to progress.
type soaker struct {
	cfg           config
	dir           string
	out, progress io.Writer
}

// soakCluster is the cluster of one peer.
type soakCluster struct {
	*server
	client  *client      // connection i is that of member i
	backups *soakBackups // nil for an etcd
	load    soakLoad
}

func (s soaker) soak(ctx context.Context, peers []*peer) error {
	if _, err := fmt.Fprintln(s.out, soakHeader()); err != nil {
		return err
	}
	for _, p := range peers {
		if !p.can(clustering) {
			continue
		}
		if err := s.soakPeer(ctx, *p); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
	}
	return nil
}

func (s soaker) soakPeer(ctx context.Context, p peer) (err error) {
	c := new(soakCluster)
	if c.load.pod, err = realPods(1)(ctx, soakDeployments); err != nil {
		return err
	}
	flags := soakFlags
	if p.can(backingUp) {
		if c.backups, err = startSoakBackups(ctx, s.dir, p.name); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, c.backups.s3.kill()) }()
		flags = slices.Concat(flags, c.backups.flags(s.cfg.soakDay), []string{
			"--auto-join",
			fmt.Sprint("--scrub-interval=", s.cfg.soakDay),
			fmt.Sprint("--corrupt-check-time=", s.cfg.soakDay),
			fmt.Sprintf("--history-retention=%v,1GiB,events=0,leases=0", s.cfg.soakDay),
		})
	}
	p.args = func(cluster []place, i int) []string { return append(etcdArgs(cluster, i), flags...) }
	withTLS := setup{members: 3, objects: new(objects)}
	if c.server, err = startServer(ctx, &p, filepath.Join(s.dir, p.name+".data"), withTLS); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.killAll()) }()
	if c.client, err = c.dial(len(c.members)); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.client.close()) }()

	days, err := s.runDays(ctx, c)
	if err != nil {
		return errors.Join(err, c.logTail())
	}
	if c.backups == nil {
		return nil // an etcd is there to compare with, and is not judged
	}
	return errors.Join(c.checkRestore(ctx, s.progress), checkGrowth(days, s.progress))
}

// runDays returns the figures at the end of each day.
func (s soaker) runDays(ctx context.Context, c *soakCluster) (days []soakFigures, err error) {
	began := time.Now()
	for left := s.cfg.soak; left > 0; left -= s.cfg.soakDay {
		fault := soakFaults[len(days)%len(soakFaults)]
		figures, err := c.runDay(ctx, fault, min(left, s.cfg.soakDay))
		if err != nil {
			return nil, fmt.Errorf("day %d (%s): %w", len(days)+1, fault.name, err)
		}
		figures["seconds"] = time.Since(began).Seconds()
		days = append(days, figures)
		if _, err := fmt.Fprintln(s.out, figures.line(c.peer.name, fault.name)); err != nil {
			return nil, err
		}
	}
	return days, nil
}

func (c *soakCluster) runDay(ctx context.Context, fault soakFault, length time.Duration) (soakFigures, error) {
	before, err := c.members[0].usage()
	if err != nil {
		return nil, err
	}
	ended := make(chan error)
	go func() { ended <- c.inject(ctx, fault, length) }()
	requests, err := c.load.run(ctx, c.server, max(int(length/soakCycle), 1))
	if err := errors.Join(err, <-ended); err != nil {
		return nil, err
	}
	if err := c.compareHashes(ctx); err != nil {
		return nil, err
	}
	if c.backups != nil {
		if err := c.rehearse(ctx); err != nil {
			return nil, err
		}
	}
	return c.figures(ctx, requests, before)
}

// compareHashes checks that the members have the same versions up to the last write.
func (c *soakCluster) compareHashes(ctx context.Context) error {
	if err := c.awaitHealthy(ctx); err != nil { // each has applied the last compaction then
		return err
	}
	hashes := make([]uint32, len(c.members))
	for i := range hashes {
		if err := retry(ctx, func(ctx context.Context) error {
			hash, err := pb.NewMaintenanceClient(c.client.conn(i)).HashKV(ctx, &pb.HashKVRequest{Revision: c.load.revision})
			hashes[i] = hash.GetHash()
			return err
		}); err != nil {
			return err
		}
	}
	if slices.Min(hashes) != slices.Max(hashes) {
		return fmt.Errorf("the members' hashes of revision %d differ: %v", c.load.revision, hashes)
	}
	return nil
}

func (c *soakCluster) killAll() (err error) {
	for _, m := range c.members {
		err = errors.Join(err, m.kill())
	}
	return err
}

// retry calls try until it succeeds, for up to healthyTimeout.
func retry(ctx context.Context, try func(context.Context) error) error {
	for deadline := time.Now().Add(healthyTimeout); ; {
		attempt, cancel := context.WithTimeout(ctx, 10*time.Second)
		err := try(attempt)
		cancel()
		if err == nil || time.Now().After(deadline) {
			return err
		}
		if err := sleep(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}
