// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// cacheState is the condition under which a step of -volume runs. It is the same for all peers.
type cacheState string

const (
	littleCache cacheState = "little" // nothing is cached, and a memory limit keeps the store from fitting
	coldCache   cacheState = "cold"   // nothing is cached, and there is no limit
	warmCache   cacheState = "warm"   // all files of the member are cached, and there is no limit
)

// parseCacheStates reads a list with commas.
func parseCacheStates(list string) (states []cacheState, _ error) {
	for name := range strings.SplitSeq(list, ",") {
		switch state := cacheState(name); state {
		case littleCache, coldCache, warmCache:
			states = append(states, state)
		default:
			return nil, fmt.Errorf("-volume-cache has no state %q: choose from little, cold and warm", name)
		}
	}
	return states, nil
}

// warmUp reads the first member's files before its start, if the step wants a warm cache. The reader is in the member's
// cgroup, because a page counts for the cgroup that has read it first.
func (s *volumeStep) warmUp(ctx context.Context) error {
	if s.cache != warmCache {
		return nil
	}
	group, err := s.groupOf(s.first().name)
	if err != nil {
		return err
	}
	if err := runToEnd(ctx, "sh", group.shellArgs("find", s.first().dataDir, "-type", "f", "-exec", "cksum", "{}", "+")...); err != nil {
		return err
	}
	return s.server.eachStoreFile(s.lockInCache)
}

// lockInCache keeps a file cached until the end of the step, also while the file grows. Some kernels evict idle pages
// even if memory is free. The file is opened only once, because a running keelson would take that for a copy.
func (s *volumeStep) lockInCache(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	pages, err := unix.Mmap(int(file.Fd()), 0, int(s.server.quota), unix.PROT_READ, unix.MAP_SHARED)
	if err := errors.Join(err, file.Close()); err != nil {
		return fmt.Errorf("map %s: %w", path, err)
	}
	lock := func() error {
		info, err := os.Stat(path)
		if err != nil {
			return err
		}
		return unix.Mlock(pages[:min(info.Size(), s.server.quota)])
	}
	ctx, stop := context.WithCancel(context.Background())
	var locker sync.WaitGroup
	locker.Go(func() {
		for sleep(ctx, time.Second) == nil {
			_ = lock() // the member may shorten or remove the file
		}
	})
	s.onClose(func() error {
		stop()
		locker.Wait()
		return unix.Munmap(pages)
	})
	if err := lock(); err != nil {
		return fmt.Errorf("lock %s in memory: %w", path, err)
	}
	return nil
}

// coolDown empties the page cache, unless the step wants a warm one. Only a reclaim evicts mapped pages.
func (s *volumeStep) coolDown() error {
	if s.cache == warmCache {
		return nil
	}
	err := s.dropCaches()
	for _, group := range s.groups {
		err = errors.Join(err, group.reclaim())
	}
	return err
}

func (s *volumeStep) dropCaches() (err error) {
	for _, d := range s.disks {
		err = errors.Join(err, d.dropCache())
	}
	return err
}
