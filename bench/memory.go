// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"math"
	"sync"
	"time"
)

// memoryUse is the memory of a process in bytes, counted in three ways.
type memoryUse struct {
	anonymous  int64 // without the pages of files
	resident   int64 // with the pages of the files that it has mapped
	workingSet int64 // of its cgroup; 0 if it has none of its own
}

func (p *process) memory() (use memoryUse, err error) {
	anonymous, err := field(p.proc("status"), "RssAnon:")
	if err != nil {
		return use, err
	}
	resident, err := field(p.proc("status"), "VmRSS:")
	use = memoryUse{anonymous: anonymous << 10, resident: resident << 10}
	if err == nil && p.group != nil {
		use.workingSet, err = p.group.workingSet()
	}
	return use, err
}

// memory is that of all members together.
func (s *server) memory() (all memoryUse, _ error) {
	for _, m := range s.members {
		use, err := m.memory()
		if err != nil {
			return all, err
		}
		all.anonymous += use.anonymous
		all.resident += use.resident
		all.workingSet += use.workingSet
	}
	return all, nil
}

// memoryPeak has the highest of each figure that any one process has reached.
type memoryPeak struct {
	mu   sync.Mutex
	peak memoryUse
}

// follow samples a process until it exits, or until ctx ends.
func (k *memoryPeak) follow(ctx context.Context, p *process) {
	for p.runs() {
		use, _ := p.memory() // a process that is exiting has no figures
		k.mu.Lock()
		k.peak.anonymous = max(k.peak.anonymous, use.anonymous)
		k.peak.resident = max(k.peak.resident, use.resident)
		k.peak.workingSet = max(k.peak.workingSet, use.workingSet)
		k.mu.Unlock()
		if sleep(ctx, 20*time.Millisecond) != nil {
			return
		}
	}
}

// take returns the peak since the last call.
func (k *memoryPeak) take() memoryUse {
	k.mu.Lock()
	defer k.mu.Unlock()
	peak := k.peak
	k.peak = memoryUse{}
	return peak
}

// memoryRows makes a row of each figure of the memory that another row has noted.
func memoryRows(prefix, when string, store setup, run runner) []row {
	of := func(name, title string, bytes func(memoryUse) int64) row {
		return row{prefix + name, title + when, megabytes, compacting, store, func(ctx context.Context, s *server) (measurement, error) {
			m, err := run(ctx, s)
			if bytes(m.memory) == 0 {
				return measurement{value: math.NaN()}, err
			}
			return measurement{value: float64(bytes(m.memory)) / 1e6}, err
		}}
	}
	return []row{
		of("memory", "anonymous memory ", func(u memoryUse) int64 { return u.anonymous }),
		of("resident", "resident memory ", func(u memoryUse) int64 { return u.resident }),
		of("working-set", "working set ", func(u memoryUse) int64 { return u.workingSet }),
	}
}
