// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	// recoveryTime is how long requests begin after the last repair.
	recoveryTime = 8 * time.Second
	// compactionInterval takes the place of kube-apiserver's five minutes: each compaction is to the revision of the
	// one before.
	compactionInterval = 5 * time.Second
	// lastEventTime is how long the watches may take to get the last write. TCP may be slow to notice a repair.
	lastEventTime = 20 * time.Second
)

// measure is one way in which a client notices faults.
type measure int

const (
	failedRequests measure = iota
	lostLeases
	brokenWatches
	// secondsToRecover runs from the last repair to the beginning of the last request that fails.
	secondsToRecover
	measures
)

var measureNames = [measures]string{"failed requests", "lost leases", "broken watches", "seconds to recover"}

// clientResult is what one client has noticed of a schedule.
type clientResult struct {
	kind, name string
	requests   int
	harm       [measures]float64
	noLeader   float64 // broken watches that required a leader, and were told that there is none
	barely     bool    // its lease depended on a single renewal
}

// runResult is what came of a schedule on one cluster.
type runResult struct {
	clients   []clientResult
	wrong     []string // lost and doubled writes, stale reads, gaps in watches
	megabytes float64  // that the members have sent to each other until the last repair
}

// play runs a schedule on a started cluster.
func (c *sickCluster) play(ctx context.Context, s schedule) (runResult, error) {
	ctx, cancel := context.WithTimeout(ctx, s.period+2*healthyTimeout)
	defer cancel()
	record := new(writeRecord)
	clients, err := c.newClients(record)
	if err != nil {
		return runResult{}, err
	}
	streams, endStreams := context.WithCancel(ctx)
	defer endStreams()
	if err := c.openStreams(streams, clients); err != nil {
		return runResult{}, fmt.Errorf("before any fault: %w", err)
	}
	megabytes, err := c.work(ctx, s, clients)
	if err != nil {
		return runResult{}, err
	}

	defer time.AfterFunc(lastEventTime, endStreams).Stop()
	go c.writeQuietKey(streams)
	for _, client := range clients {
		client.watching.Wait()
	}
	endStreams()

	stored, err := c.audit(ctx, record)
	if err != nil {
		return runResult{}, err
	}
	result := runResult{wrong: record.wrong, megabytes: megabytes}
	for _, client := range clients {
		r := clientResult{kind: client.kind, name: client.name, requests: client.requests.all, barely: client.barely.Load()}
		r.harm[failedRequests] = float64(client.requests.failed)
		r.harm[brokenWatches] = float64(client.broken.Load())
		r.noLeader = float64(client.noLeader.Load())
		r.harm[secondsToRecover] = max(client.requests.last-s.repaired(), 0).Seconds()
		if client.gaveUp.Load() || stored[client.leaseKey()] == nil {
			r.harm[lostLeases] = 1
		}
		result.clients = append(result.clients, r)
	}
	return result, nil
}

// openStreams begins the watches and the leases, and compacts the revision at which the watches began.
func (c *sickCluster) openStreams(ctx context.Context, clients []*sickClient) error {
	got, err := c.client.Get(ctx, quietKey)
	if err != nil {
		return err
	}
	for _, client := range clients {
		if err := errors.Join(client.watch(ctx, got.Header.Revision+1), client.keepLease(ctx)); err != nil {
			return err
		}
	}
	if err := c.useAll(ctx); err != nil { // meanwhile the watches catch up
		return err
	}
	for _, client := range clients {
		if client.kind == allEndpoints { // only now, so that its streams are at the same member in each cluster
			client.library.SetEndpoints(c.client.Endpoints()...)
		}
	}
	_, err = c.client.Compact(ctx, got.Header.Revision+int64(len(clients)))
	return err
}

// work follows the schedule while the clients make their requests. It returns when all have an answer. It counts the
// members' traffic only until the last repair: what etcd sends after a stall would hide another peer's flood during it.
func (c *sickCluster) work(ctx context.Context, s schedule, clients []*sickClient) (megabytes float64, err error) {
	var running sync.WaitGroup
	defer running.Wait()
	start := time.Now()
	end := s.repaired() + recoveryTime
	compacting, cancel := context.WithTimeout(ctx, end)
	defer cancel()
	// A compaction breaks the watches of a member that is down. That would count against the cluster that still works.
	compacts := !s.ever(func(member, _ symptoms) bool { return member.down })
	for i, client := range clients {
		if compacts && client.kind == oneEndpoint {
			running.Go(func() { client.compact(compacting) })
		}
		const interval = time.Second / clientRate
		offset := 2 * interval * time.Duration(i) / time.Duration(len(clients))
		running.Go(func() {
			for n := range int(end / interval) {
				due := offset + time.Duration(n)*interval
				if sleep(ctx, time.Until(start.Add(due))) != nil {
					return
				}
				running.Go(func() { client.requests.add(due, client.request(ctx, n) == nil) })
			}
		})
	}
	megabytes, err = c.megabytesDuring(func() error { return c.follow(ctx, s, start, 0, s.repaired()) })
	if err != nil {
		return 0, err
	}
	return megabytes, c.follow(ctx, s, start, s.repaired(), end)
}

// follow gives the members their symptoms for a part of a schedule that began at start.
func (c *sickCluster) follow(ctx context.Context, s schedule, start time.Time, from, until time.Duration) error {
	for t := from; t < until; t += scheduleStep {
		if err := errors.Join(sleep(ctx, time.Until(start.Add(t))), c.set(s.at(t))); err != nil {
			return err
		}
	}
	return nil
}

// compact compacts until ctx ends. One client of each member tries it, so most attempts fail.
func (c *sickClient) compact(ctx context.Context) {
	for revision := int64(0); ctx.Err() == nil; {
		turn, cancel := context.WithTimeout(ctx, compactionInterval)
		if got, err := c.kv.Range(turn, &pb.RangeRequest{Key: []byte(quietKey)}); err == nil {
			_, _ = c.kv.Compact(turn, &pb.CompactionRequest{Revision: revision})
			revision = got.Header.Revision
		}
		<-turn.Done()
		cancel()
	}
}

// writeQuietKey tries until it succeeds or ctx ends.
func (c *sickCluster) writeQuietKey(ctx context.Context) {
	for sleep(ctx, scheduleStep) == nil {
		attempt, cancel := context.WithTimeout(ctx, time.Second)
		_, err := c.client.Put(attempt, quietKey, "")
		cancel()
		if err == nil {
			return
		}
	}
}

// audit kills all members, starts them again, and checks the keys of each. It returns those of the first.
func (c *sickCluster) audit(ctx context.Context, record *writeRecord) (first map[string]*mvccpb.KeyValue, err error) {
	var sound, down [sickMembers]symptoms
	for i := range down {
		down[i].down = true
	}
	if err := errors.Join(c.set(down), c.set(sound)); err != nil {
		return nil, err
	}
	for _, m := range c.members {
		client, err := c.newClient(m.endpoint())
		if err != nil {
			return nil, err
		}
		got, err := client.Get(ctx, "/", clientv3.WithPrefix())
		if err != nil {
			return nil, errors.Join(err, m.process.logTail())
		}
		stored := map[string]*mvccpb.KeyValue{}
		for _, kv := range got.Kvs {
			stored[string(kv.Key)] = kv
		}
		record.check(m.name, stored)
		if first == nil {
			first = stored
		}
	}
	return first, nil
}
