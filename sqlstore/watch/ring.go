// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package watch

import "sort"

// ring keeps the newest events in memory, oldest first, for watchers that are slightly behind. It always keeps the
// events that SQLite has not committed yet, and beyond these up to limit events.
type ring struct {
	first     int64 // every event with revision >= first is here
	limit     int
	count     int // see weight
	revisions [][]Event
}

// keyBytesPerEvent is the length of a key that takes as much memory as an event.
const keyBytesPerEvent = 256

// weight counts events for the ring's limit. Each has its own copy of the key, which may be as large as a request.
func weight(events []Event) int {
	n := len(events)
	for i := range events {
		n += len(events[i].Key) / keyBytesPerEvent
	}
	return n
}

// push adds revisions. SQLite has committed the rows up to committedSeq.
func (r *ring) push(revisions [][]Event, committedSeq int64) {
	r.revisions = append(r.revisions, revisions...)
	for _, events := range revisions {
		r.count += weight(events)
	}
	drop := 0
	for drop < len(r.revisions) && r.count > r.limit {
		events := r.revisions[drop]
		last := events[len(events)-1].Version
		if last.Seq > committedSeq {
			break
		}
		r.count -= weight(events)
		r.first = last.Revision + 1
		r.revisions[drop] = nil
		drop++
	}
	r.revisions = r.revisions[drop:]
}

// since returns whole revisions from rev on, with about limit events; rev must be >= first. The events are shared and
// must not be changed.
func (r *ring) since(rev int64, limit int) [][]Event {
	from := sort.Search(len(r.revisions), func(i int) bool { return r.revisions[i][0].Version.Revision >= rev })
	n, end := 0, from
	for end < len(r.revisions) && n < limit {
		n += len(r.revisions[end])
		end++
	}
	return append([][]Event(nil), r.revisions[from:end]...)
}
