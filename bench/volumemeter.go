// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

var errOutOfMemory = errors.New("OOM kill")

// The connections to the first member. Lists take one for each resource, as those of kube-apiserver do.
const (
	leaseConnection = 5 + iota
	podConnection
	getConnection
	connections
)

// volumeStep has the processes of one step. No other step depends on them.
type volumeStep struct {
	*volumeRun
	cleanups
	name      string
	limit     int64
	disks     []*cloudDisk // whose traffic counts
	abort     context.CancelCauseFunc
	anonymous atomic.Int64  // the peak of any one process
	result    *volumeResult // that is not yet in the table
}

// step runs do, with a memory limit for each process. It notes a failure in the table, too.
func (r *volumeRun) step(ctx context.Context, name string, limit int64, do func(*volumeStep, context.Context) error) error {
	timeout := healthyTimeout + time.Duration(r.cfg.volume)*10*timePerGigabyte/1000
	bounded, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("not done after %v", timeout))
	defer cancel()
	bounded, abort := context.WithCancelCause(bounded)
	defer abort(nil)
	s := &volumeStep{volumeRun: r, name: name, limit: limit, disks: []*cloudDisk{r.disk}, abort: abort}
	err := do(s, bounded)
	err = cmp.Or(context.Cause(bounded), err)
	err = errors.Join(s.setSpeed(fullSpeed), s.close(), err, r.disk.trim(ctx), r.disk.dropCache())
	if err != nil {
		_, _ = fmt.Fprintf(r.progress, "%s, %s: %v\n", r.peer.name, name, err)
		s.result = cmp.Or(s.result, &volumeResult{row: name})
		summary, _, _ := strings.Cut(err.Error(), "\n")
		s.result.note("**failed: %s**", summary)
		s.record()
	}
	return err
}

func (s *volumeStep) record() {
	s.result.peer, s.result.limit, s.result.storeBytes = s.peer.name, s.limit, s.storeBytes
	_, _ = fmt.Fprint(s.progress, s.result)
	s.results = append(s.results, s.result)
	s.result = nil
}

func (s *volumeStep) setSpeed(speed diskSpeed) (err error) {
	for _, d := range s.disks {
		if d != s.location {
			err = errors.Join(err, d.setSpeed(speed))
		}
	}
	return err
}

func (s *volumeStep) dropCaches() (err error) {
	for _, d := range s.disks {
		err = errors.Join(err, d.dropCache())
	}
	return err
}

func (s *volumeStep) logOf(label string) string {
	return filepath.Join(s.cfg.logs, fmt.Sprintf("%s.%s.%s.%dMB.log", s.peer.name, s.name, label, s.limit/1e6))
}

// start starts a program under the limit. It runs until the end of the step at most.
func (s *volumeStep) start(label, binary string, args ...string) (*process, error) {
	group, err := newCgroup(s.limit)
	if err != nil {
		return nil, err
	}
	s.onClose(group.remove)
	p, err := group.start(s.logOf(label), binary, args...)
	if err != nil {
		return nil, err
	}
	var sampler sync.WaitGroup
	sampler.Go(func() {
		for ; p.runs(); time.Sleep(20 * time.Millisecond) {
			if bytes, err := group.anonymousBytes(); err != nil {
				s.abort(err)
			} else if bytes > s.anonymous.Load() {
				s.anonymous.Store(bytes)
			}
		}
	})
	s.onClose(func() error {
		_ = p.stop() // the step has noticed an earlier exit
		sampler.Wait()
		kills, err := group.kills()
		if kills > 0 {
			return fmt.Errorf("%w of %s", errOutOfMemory, label)
		}
		return err
	})
	return p, nil
}

// startMember starts the last member of a cluster. Its exit ends the step.
func (s *volumeStep) startMember(cluster []place, flags ...string) (*process, error) {
	last := len(cluster) - 1
	if !s.isEtcd() { // a store of the full size has no spare snapshot
		flags = append(flags, s.store.historyFlag(), "--spare-snapshot-max-bytes=0")
	}
	p, err := s.start(cluster[last].name, s.peer.binary, append(s.peer.args(cluster, last), flags...)...)
	if err == nil {
		go func() {
			<-p.exited
			s.abort(errors.Join(fmt.Errorf("%s has exited", cluster[last].name), p.logTail()))
		}()
	}
	return p, err
}

// serve starts an only member, and returns when it answers.
func (s *volumeStep) serve(ctx context.Context, m place, flags ...string) error {
	p, err := s.startMember([]place{m}, flags...)
	if err != nil {
		return err
	}
	return s.server.awaitMember(ctx, m.client, p)
}

// runTool runs keelsonctl or etcdutl to its end.
func (s *volumeStep) runTool(ctx context.Context, args ...string) error {
	name := filepath.Base(s.tool)
	p, err := s.start(name, s.tool, args...)
	if err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-p.exited:
	}
	if p.waitErr != nil {
		return errors.Join(fmt.Errorf("%s: %w", name, p.waitErr), p.logTail())
	}
	return nil
}

// job is the work that a row measures.
type job = func(context.Context) error

// companion sends requests for as long as a job takes, and returns their latencies.
type companion func(context.Context, job) (outcome, error)

func alone(ctx context.Context, work job) (outcome, error) { return outcome{}, work(ctx) }

// measure runs work on slow disks, and adds a row to the table.
func (s *volumeStep) measure(ctx context.Context, row string, beside companion, work job) error {
	s.result = &volumeResult{row: row}
	if err := s.setSpeed(cloudSpeed); err != nil {
		return err
	}
	out, err := beside(ctx, func(ctx context.Context) error { return s.meter(ctx, work) })
	s.result.latencies = out.latencies
	if err == nil {
		s.record()
	}
	return err
}

// meter notes the time, the memory and the traffic of work, even if it fails.
func (s *volumeStep) meter(ctx context.Context, work job) (err error) {
	before := make([]traffic, len(s.disks))
	for i, d := range s.disks {
		if before[i], err = d.traffic(); err != nil {
			return err
		}
	}
	s.anonymous.Store(0)
	began := time.Now()
	err = work(ctx)
	s.result.took, s.result.anonymous = time.Since(began), s.anonymous.Load()
	for i, d := range s.disks {
		now, readErr := d.traffic()
		err = errors.Join(err, readErr)
		s.result.traffic = append(s.result.traffic, now.since(before[i]))
	}
	return err
}

// writes is the companion that renews Leases and updates Pods. The latencies are those of the Leases.
func (s *volumeStep) writes(ctx context.Context, work job) (out outcome, err error) {
	const renewals = 100 // in a second
	var failed atomic.Int64
	put := func(ctx context.Context, connection int, key, value []byte) error {
		if s.client.put(ctx, connection, string(key), value) != nil && ctx.Err() == nil {
			failed.Add(1)
		}
		return ctx.Err()
	}
	leases := load{callers: renewals, perSecond: renewals, op: func(ctx context.Context, _ int, rng *rand.Rand) error {
		node := rng.IntN(10 * renewals)
		return put(ctx, leaseConnection, leaseKey(node), renewedLease(node, restLeaseBytes))
	}}
	version := 100 + len(s.results) // new in each row
	pods := load{callers: restUpdates, perSecond: restUpdates, op: func(ctx context.Context, _ int, rng *rand.Rand) error {
		n := (rng.IntN(s.store.pods.count) + version) % s.store.pods.count
		key, value, err := s.store.pods.maker(make([]byte, bufferBytes), n, version)
		if err != nil {
			return err
		}
		return put(ctx, podConnection, key, value)
	}}
	_, err = pods.during(ctx, func(ctx context.Context) (err error) {
		out, err = leases.during(ctx, work)
		return err
	})
	if n := failed.Load(); n > 0 {
		s.result.note("**%d writes failed**", n)
	}
	return out, err
}

// until asks done again and again, until it says yes or fails.
func until(ctx context.Context, done func() (bool, error)) error {
	for {
		if ok, err := done(); ok || err != nil {
			return err
		}
		if err := sleep(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}
