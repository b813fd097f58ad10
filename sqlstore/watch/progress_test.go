// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package watch_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/watch"
)

// TestLastProgress stops reading at a random point, with watchers that are synced, queued and lagging (invariant 5).
func TestLastProgress(t *testing.T) {
	s := openStores(t, sqlstore.Options{StreamQueueItems: 8})
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 1))
		stream := s.store.NewWatchStream()
		const quiet = 4
		key := func(id int64) string { return fmt.Sprint(seed, "/", id) }
		for id := range int64(quiet + 1) {
			if _, err := stream.Watch(t.Context(), watch.Request{Key: []byte(key(id))}); err != nil {
				t.Fatal(err)
			}
			if _, err := stream.Next(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		unread := map[int64][]int64{} // revisions, by watcher
		lastRead := map[int64]int64{}
		for range random.IntN(40) {
			id := random.Int64N(quiet)
			s.put(key(id), "")
			unread[id] = append(unread[id], s.store.Revision())
			if random.IntN(2) == 0 {
				continue
			}
			b, err := stream.Next(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			lastRead[b.WatchID] = unread[b.WatchID][len(b.Events)-1]
			unread[b.WatchID] = unread[b.WatchID][len(b.Events):]
		}
		progress := map[int64]int64{}
		for _, b := range stream.LastProgress() {
			progress[b.WatchID] = b.Revision
			skips := len(unread[b.WatchID]) > 0 && b.Revision >= unread[b.WatchID][0]
			if skips || b.Revision <= lastRead[b.WatchID] {
				t.Errorf("seed %d: progress to %d after event %d, with %v to come", seed, b.Revision, lastRead[b.WatchID], unread[b.WatchID])
			}
		}
		if progress[quiet] != s.store.Revision() {
			t.Errorf("seed %d: the quiet watcher gets to %d of %d", seed, progress[quiet], s.store.Revision())
		}
		stream.Close()
	}
}
