// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package watch

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"keelson.io/keelson/sqlstore/mvcc"
)

// TestMatch gives the events of random revisions to an index with few or many watchers of keys and ranges. Each watcher
// must get those of its keys, in order.
func TestMatch(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	key := func() string { return fmt.Sprintf("%03d", rng.IntN(300)) }
	for _, watchers := range []int{1, 10, 500} {
		x := newIndex()
		var all []*watcher
		for range watchers {
			w := &watcher{lo: key(), single: rng.IntN(3) == 0}
			if !w.single && rng.IntN(10) > 0 {
				w.hi = max(key(), w.lo+"\x00")
			}
			x.insert(w)
			all = append(all, w)
		}
		for range 200 {
			events := make([]Event, 1+rng.IntN(100))
			for i := range events {
				events[i] = Event{Key: key(), Version: mvcc.Meta{Seq: int64(i)}}
			}
			touched := x.match(events, nil)
			for _, w := range all {
				var want []Event
				for _, e := range events {
					if w.selects(e.Key, true) {
						want = append(want, e)
					}
				}
				if !slices.EqualFunc(w.pending, want, func(a *sharedEvent, b Event) bool { return a.Key == b.Key && a.Version == b.Version }) {
					t.Fatalf("a watcher of [%s, %s) got %d events, want %d", w.lo, w.hi, len(w.pending), len(want))
				}
				if slices.Contains(touched, w) != (len(want) > 0) {
					t.Fatalf("a watcher of [%s, %s) with %d events is not in the list, or in vain", w.lo, w.hi, len(want))
				}
				w.pending = nil
			}
		}
	}
}

// TestMatchManyEvents gives all deletions of a large lease to one watcher. Writes wait meanwhile, so there must be no
// search, which allocates memory, for each of them.
func TestMatchManyEvents(t *testing.T) {
	x := newIndex()
	w := &watcher{lo: "0", hi: "9"}
	x.insert(w)
	events := make([]Event, 1000)
	for i := range events {
		events[i] = Event{Key: fmt.Sprint(1000 + i)}
	}
	n := testing.AllocsPerRun(10, func() {
		x.match(events, nil)
		w.pending = nil
	})
	if most := 2 * len(events); n > float64(most) {
		t.Errorf("%v allocations for %d events, want up to %d", n, len(events), most)
	}
}
