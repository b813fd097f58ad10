// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
)

// resource is the objects below one prefix.
type resource struct {
	name string
	objects
}

// volumeStore is the content of the store of -volume.
type volumeStore struct {
	megabytes     int
	pods, secrets *resource
	resources     []*resource // with those two
	rounds        int         // of rewrite, since the last fill began
	compacted     int64       // no compaction of rewrite is above this revision
}

func newVolumeStore(ctx context.Context, mb int) (_ *volumeStore, err error) {
	random := func(name string, count, bytes int) *resource {
		prepare := randomValues(name, "", 0.3*float64(bytes), 2.4*float64(bytes))
		return &resource{name, objects{count: count, bytes: bytes, prepare: prepare}}
	}
	s := &volumeStore{
		megabytes: mb,
		pods:      &resource{"pods", objects{count: 15 * mb, bytes: realPodBytes, prepare: realPods(restReplicas)}},
		secrets:   random("secrets", 5*mb, 100_000),
	}
	s.resources = []*resource{s.pods, s.secrets}
	for _, name := range []string{"applications", "dashboards", "reports"} {
		s.resources = append(s.resources, random("example.com/"+name, 5*mb, 20_000))
	}
	for _, r := range s.resources {
		if r.maker, err = r.prepare(ctx, r.count); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// advisedLimit is the memory limit that the manual advises for the store.
func (s *volumeStore) advisedLimit() int64 {
	var objects, largestPage int64
	for _, r := range s.resources {
		objects += int64(r.count)
		largestPage = max(largestPage, int64(min(r.count, pageObjects))*int64(r.bytes))
	}
	return 300e6 + 1000*objects + largestPage*3/2
}

// tightLimit leaves little page cache, also for a small store.
func (s *volumeStore) tightLimit() int64 {
	limit := int64(min(max(s.megabytes/2, 100), 300)) * 1e6
	for _, r := range s.resources {
		limit += 1000 * int64(r.count)
	}
	return limit
}

// historyFlag keeps less than fill replaces, so that Secrets expire at the next compaction.
func (s *volumeStore) historyFlag() string {
	return fmt.Sprintf("--history-retention=24h,%dMB,events=0,leases=0", min(1+s.megabytes*35/100, 1073))
}

// fill creates all objects, and ages the store.
func (s *volumeStore) fill(ctx context.Context, c *client) error {
	s.rounds = 0 // each peer gets the same writes
	for _, percent := range slices.Concat([]int{100}, slices.Repeat([]int{5}, 10)) {
		if err := s.rewrite(ctx, c, percent); err != nil {
			return err
		}
	}
	return nil
}

// rewrite compacts the store, and then writes a part of its objects in a random order.
func (s *volumeStore) rewrite(ctx context.Context, c *client, percent int) (err error) {
	type object struct {
		of *resource
		n  int
	}
	var all []object
	for _, r := range s.resources {
		for n := range r.count {
			all = append(all, object{r, n})
		}
	}
	if err := compactAll(ctx, c); err != nil {
		return err
	}
	if s.compacted, err = markCompaction(ctx, c); err != nil {
		return err
	}
	round := s.rounds
	s.rounds++
	rand.New(rand.NewPCG(1, uint64(round))).Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	buffers := make([][2 * bufferBytes]byte, objectWriters)
	return forEach(ctx, objectWriters, len(all)*percent/100, func(ctx context.Context, caller, i int) error {
		// The version is the seed of the random bytes, which no two resources may share.
		version := round*len(s.resources) + slices.Index(s.resources, all[i].of)
		key, value, err := all[i].of.maker(buffers[caller][:], all[i].n, version)
		if err != nil {
			return err
		}
		return retry(ctx, func(ctx context.Context) error { return c.put(ctx, caller, string(key), value) })
	})
}

// largeSecrets returns the keys of Secrets above the average size. A list comes to the first of them last.
func (s *volumeStore) largeSecrets() (keys []string, err error) {
	buffer := make([]byte, 2*bufferBytes)
	for n := range s.secrets.count {
		key, value, err := s.secrets.maker(buffer, n, 0)
		if err != nil {
			return nil, err
		}
		if len(value) > s.secrets.bytes {
			keys = append(keys, string(key))
		}
	}
	slices.Sort(keys)
	slices.Reverse(keys)
	return keys, nil
}
