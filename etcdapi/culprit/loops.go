// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package culprit

import (
	"cmp"
	"slices"
	"time"

	"keelson.io/keelson/registry"
	"keelson.io/keelson/sqlstore/mvcc"
)

const (
	// loopWindow is the time over which the rate of an object is an average.
	loopWindow = time.Minute
	// loopRate is the writes a second above which an object is in a loop. The fastest heartbeats that are no Leases,
	// old leader elections, write every two seconds.
	loopRate = 1
	// leaseLoopRate is loopRate for Leases, which some programs renew several times a second.
	leaseLoopRate = 10
	// maxLoops bounds the loops that are named.
	maxLoops = 10
)

// mark is the revision of the store at a time.
type mark struct {
	at       time.Time
	revision int64
}

// loop is a key that is rewritten without end.
type loop struct {
	key            string
	bytes, history int64
	rate           float64 // writes a second
	rank           float64
}

// loops finds the keys that are rewritten without end. It keeps nothing for a key: the index has the revisions of its
// writes, and marks turn those into times.
type loops struct {
	marks    []mark
	restores int
}

// find returns the fastest loops among the keys for which isObject holds. Those that were named before keep their
// places against all that are less than twice as fast, so that an alert can last while many objects are in a loop.
func (l *loops) find(now time.Time, index *mvcc.View, named, isObject func(key string) bool) []loop {
	l.mark(now, index)
	if len(l.marks) < 3 || l.marks[0].revision == index.Revision {
		return nil
	}
	var found []loop
	index.Rewritten(func(e *mvcc.Entry) bool {
		next := loop{key: e.Key, rate: l.rate(e)}
		if next.rate <= loopRate {
			return true
		}
		k, ok := registry.Parse(e.Key)
		if !ok {
			return true
		}
		if isLease(k) && next.rate <= leaseLoopRate {
			return true
		}
		next.rank = next.rate
		if named(e.Key) {
			next.rank *= 2
		}
		amongFastest := len(found) < maxLoops || next.rank > found[maxLoops-1].rank
		if amongFastest && isObject(e.Key) {
			next.bytes, next.history = sizes(e)
			found = append(found, next)
			slices.SortStableFunc(found, func(a, b loop) int { return cmp.Compare(b.rank, a.rank) })
			found = found[:min(len(found), maxLoops)]
		}
		return true
	})
	return found
}

// isLease says whether a key is that of a Lease object, or of an API server's own lease.
func isLease(k registry.Key) bool {
	return k.IsLease() || (k.Group == "" && k.Resource == "masterleases")
}

// mark notes the revision, and forgets the marks that are too old or whose writes are compacted. Three marks stay in
// any case, because a rate needs two periods.
func (l *loops) mark(now time.Time, index *mvcc.View) {
	if index.Restores != l.restores {
		l.marks = nil
		l.restores = index.Restores
	}
	l.marks = append(l.marks, mark{now, index.Revision})
	obsolete := func(m mark) bool { return now.Sub(m.at) > loopWindow || m.revision < index.CompactRevision }
	for len(l.marks) > 3 && obsolete(l.marks[0]) {
		l.marks = l.marks[1:]
	}
}

// rate returns the writes a second of a key, without its busiest period between two marks. One burst is thus no loop,
// and neither are the heartbeats of an hour that a member applies at once when it catches up.
func (l *loops) rate(e *mvcc.Entry) float64 {
	if e.Len() < 2 {
		return 0
	}
	from := e.Since(l.marks[0].revision + 1)
	writes := e.Len() - from
	if writes < 2 {
		return 0
	}
	busiest := 0
	busyFor := time.Duration(0)
	for i, m := range l.marks[1:] {
		to := e.Since(m.revision + 1)
		if to-from > busiest {
			busiest = to - from
			busyFor = m.at.Sub(l.marks[i].at)
		}
		from = to
	}
	return float64(writes-busiest) / (l.marks[len(l.marks)-1].at.Sub(l.marks[0].at) - busyFor).Seconds()
}
