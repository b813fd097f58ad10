// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// cacheCheck has the figures of the lists with which a kube-apiserver checks its watch cache.
type cacheCheck struct {
	alone  measurement // the value is the CPU time
	beside measurement // has the latencies of the writes, and the peak of the memory
	pods   measurement // the latencies of the Pods among those writes
}

// cacheCheckRows are the rows of those lists. form is a part of their names.
func cacheCheckRows(store setup, form, title string, read pageReader) []row {
	part := func(of func(cacheCheck) measurement) runner {
		return after(idleCompaction, func(ctx context.Context, s *server) (measurement, error) {
			check, err := s.checkCacheOnce(ctx, form, read)
			return of(check), err
		})
	}
	alone := part(func(c cacheCheck) measurement { return c.alone })
	beside := part(func(c cacheCheck) measurement { return c.beside })
	pods := part(func(c cacheCheck) measurement { return c.pods })
	prefix := "rest-" + form + "-"
	return slices.Concat([]row{
		{prefix + "cpu", "CPU time of one kube-apiserver's periodic lists, " + title, milliseconds, compacting, store, alone},
		{prefix + "latency", "p99 of the writes beside those lists", milliseconds, compacting, store, p99Of(beside)},
		{prefix + "pods", "p99 of the Pods among them", milliseconds, compacting, store, p99Of(pods)},
	}, memoryRows(prefix, "of the member that serves them, at its peak", store, beside))
}

// checkCacheOnce lists twice, unless an earlier row has: alone, so that the CPU time is only that of the lists, and
// then beside the writes. The leader serves the lists, because each write needs it.
func (s *server) checkCacheOnce(ctx context.Context, form string, read pageReader) (cacheCheck, error) {
	check, done := s.dataset.checks[form]
	if done {
		return check, nil
	}
	_, err := s.withClient(len(s.addresses), func(c *client) (measurement, error) {
		leader, err := findLeader(ctx, c)
		if err != nil {
			return measurement{}, err
		}
		lists := func(ctx context.Context, newest int64) error {
			return s.listCached(ctx, c.kv(leader), read, newest-1) // a watch cache is a little behind the store
		}
		if check.alone, err = s.listAlone(ctx, c, lists); err != nil {
			return measurement{}, err
		}
		check.beside, check.pods, err = s.listBesideWrites(ctx, c, s.members[leader], lists)
		return measurement{}, err
	})
	s.dataset.checks[form] = check
	return check, err
}

func (s *server) listAlone(ctx context.Context, c *client, lists periodJob) (measurement, error) {
	revision, err := markCompaction(ctx, c)
	if err != nil {
		return measurement{}, err
	}
	m, err := s.metered(ctx, func() (float64, latencies, error) {
		began := time.Now()
		err := lists(ctx, revision)
		return 0, latencies{time.Since(began)}, err
	})
	m.value = inMilliseconds(m.cpu)
	return m, err
}

func (s *server) listBesideWrites(ctx context.Context, c *client, member *process, lists periodJob) (all, pods measurement, _ error) {
	var (
		peak    memoryPeak
		sampler sync.WaitGroup
	)
	ctx, cancel := context.WithCancel(ctx)
	sampler.Go(func() { peak.follow(ctx, member) })
	period, err := s.steadyPeriod(ctx, c, lists)
	cancel()
	sampler.Wait()
	if err != nil {
		return all, pods, err
	}
	return measurement{p50: period.all.p50, p99: period.all.p99, memory: peak.take()}, period.pods, nil
}

// listCached sends the requests of k8s.io/apiserver's consistency checker: linearizable, at an exact revision, and with
// a limit even if the answer is a stream.
func (s *server) listCached(ctx context.Context, kv pb.KVClient, read pageReader, revision int64) error {
	leases := &pb.RangeRequest{Key: []byte("/registry/leases/"), RangeEnd: []byte("/registry/leases0"), Revision: revision}
	if _, err := listRange(ctx, kv, read, leases); err != nil {
		return err
	}
	pods := allPods()
	pods.Revision = revision
	n, err := listRange(ctx, kv, read, pods)
	if err == nil && n != s.dataset.count {
		return fmt.Errorf("the list has %d of %d Pods", n, s.dataset.count)
	}
	return err
}

// findLeader returns the number of the connection to the leader.
func findLeader(ctx context.Context, c *client) (int, error) {
	for i, conn := range c.conns {
		status, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
		if err != nil || status.Leader == status.Header.MemberId {
			return i, err
		}
	}
	return 0, errors.New("no member is the leader")
}
