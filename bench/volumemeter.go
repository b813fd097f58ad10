// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

var errOutOfMemory = errors.New("OOM kill")

// The connections to the first member. Lists take one for each resource, as those of kube-apiserver do.
const (
	leaseConnection = 5 + iota
	podConnection
	secretConnection
	connections
)

// stepSetup is what a step runs under. A step that only prepares others has no state of the cache, and no limit.
type stepSetup struct {
	name  string
	cache cacheState
	limit int64 // of each process
}

// volumeStep has the processes of one step. No other step depends on them.
type volumeStep struct {
	*volumeRun
	stepSetup
	cleanups
	disks  []*cloudDisk       // whose traffic counts
	groups map[string]*cgroup // by the label of their process
	abort  context.CancelCauseFunc
	peak   memoryPeak
	result *volumeResult // that is not yet in the table
}

type stepWork = func(*volumeStep, context.Context) error

// step runs do, until a deadline at most. It notes a failure in the table, too.
func (r *volumeRun) step(ctx context.Context, setup stepSetup, do stepWork) error {
	timeout := healthyTimeout + time.Duration(r.cfg.volume)*10*timePerGigabyte/1000
	timeout += time.Duration(keepUpPeriods*len(keepUpRates)) * r.cfg.duration // no step waits for more periods
	bounded, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("not done after %v", timeout))
	defer cancel()
	bounded, abort := context.WithCancelCause(bounded)
	defer abort(nil)
	s := &volumeStep{volumeRun: r, stepSetup: setup, disks: []*cloudDisk{r.disk}, groups: make(map[string]*cgroup), abort: abort}
	err := s.warmUp(bounded)
	if err == nil {
		err = do(s, bounded)
	}
	err = cmp.Or(context.Cause(bounded), err)
	err = errors.Join(s.setSpeed(fullSpeed), s.close(), err, r.disk.trim(ctx), r.disk.dropCache())
	if err != nil {
		_, _ = fmt.Fprintf(r.progress, "%s, %s: %v\n", r.peer.name, s.name, err)
		s.result = cmp.Or(s.result, &volumeResult{row: s.name})
		summary, _, _ := strings.Cut(err.Error(), "\n")
		s.result.note("**failed: %s**", summary)
		s.record()
	}
	return err
}

func (s *volumeStep) record() {
	s.result.peer, s.result.storeBytes = s.peer.name, s.storeBytes
	s.result.cache, s.result.limit = s.cache, s.limit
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

func (s *volumeStep) logOf(label string) string {
	return filepath.Join(s.cfg.logs, fmt.Sprintf("%s.%s.%s.%s.%dMB.log", s.peer.name, s.name, s.cache, label, s.limit/1e6))
}

// groupOf returns the cgroup of a process, which has the step's limit.
func (s *volumeStep) groupOf(label string) (*cgroup, error) {
	if s.groups[label] == nil {
		group, err := newCgroup(s.limit)
		if err != nil {
			return nil, err
		}
		s.onClose(group.remove)
		s.groups[label] = group
	}
	return s.groups[label], nil
}

// start starts a program under the limit. It runs until the end of the step at most.
func (s *volumeStep) start(label, binary string, args ...string) (*process, error) {
	group, err := s.groupOf(label)
	if err != nil {
		return nil, err
	}
	p, err := group.start(s.logOf(label), binary, args...)
	if err != nil {
		return nil, err
	}
	var sampler sync.WaitGroup
	sampler.Go(func() { s.peak.follow(context.Background(), p) })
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

// startMember starts the last member of a cluster. An exit that the step has not asked for ends the step.
func (s *volumeStep) startMember(cluster []place, flags ...string) (*process, error) {
	last := len(cluster) - 1
	if !s.isEtcd() { // a store of the full size has no spare snapshot
		flags = append(flags, s.store.historyFlag(), "--spare-snapshot-max-bytes=0")
	}
	p, err := s.start(cluster[last].name, s.peer.binary, append(s.peer.args(cluster, last), flags...)...)
	if err == nil {
		stopping := make(chan struct{})
		s.onClose(func() error { close(stopping); return nil })
		go func() {
			select {
			case <-stopping:
			case <-p.exited:
				s.abort(errors.Join(fmt.Errorf("%s has exited", cluster[last].name), p.logTail()))
			}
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
	s.peak.take()
	began := time.Now()
	err = work(ctx)
	s.result.took, s.result.memory = time.Since(began), s.peak.take()
	for i, d := range s.disks {
		now, readErr := d.traffic()
		err = errors.Join(err, readErr)
		s.result.traffic = append(s.result.traffic, now.since(before[i]))
	}
	return err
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
