// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package watch

import (
	"cmp"
	"slices"

	"keelson.io/keelson/sqlstore/mvcc"
)

// A lagging watcher has two ways to find its next events. It can search the index, which is cheap if its range has few
// keys. Or it can read all rows and leave out those of other keys, which is cheap if most rows are of its range. The
// index does not count deleted keys, so the better way is not known before. So a watcher has a credit: the number
// of keys that its searches may visit. The credit grows with each revision that has no event for the watcher.
const (
	// keysPerRow is how many keys a search visits in the time in which a row is read.
	keysPerRow = 16
	// firstCredit is the number of keys that a watcher may visit before it has read any row. They take as long as the
	// first page of rows.
	firstCredit = keysPerRow * pageEvents
)

// earn adds the credit for revisions that had no event for the watcher.
func (w *watcher) earn(revisions int64) { w.credit += keysPerRow * max(revisions, 0) }

// found is a write in the index.
type found struct {
	entry *mvcc.Entry
	i     int
}

func (f found) meta() *mvcc.Meta { return f.entry.Meta(f.i) }

// search finds the watcher's next events below revision end in the index, and advances the watcher behind them. The
// events are those of whole revisions. If the watcher's credit is too small for the range, search returns false and
// does not advance the watcher.
func (w *watcher) search(view *mvcc.View, end int64) ([]Event, bool) {
	if w.credit < w.needed || !w.single && int64(view.Tree.Count(w.lo, w.hi)) > w.credit {
		return nil, false
	}
	var (
		visited int64
		writes  []found
	)
	most := 2 * pageEvents
	visit := func(e *mvcc.Entry) bool {
		if visited++; visited > w.credit {
			return false
		}
		var kept *mvcc.Entry
		for i := e.Since(w.next.Revision); i < e.Len() && e.Meta(i).Revision < end; i++ {
			if m := e.Meta(i); !w.passes(m.Tombstone()) || !view.Keeps(e.Key, m) {
				continue
			}
			if kept == nil {
				kept = e.Clone()
			}
			if writes = append(writes, found{kept, i}); len(writes) >= most {
				writes, end = firstPage(writes, end)
				most = 2 * max(len(writes), pageEvents)
			}
		}
		return true
	}
	if !w.single {
		view.Tree.Scan(w.lo, w.hi, visit)
	} else if e, ok := view.Tree.Get(w.lo); ok {
		visit(&e)
	}
	if visited > w.credit {
		w.needed, w.credit = 2*w.credit, 0
		return nil, false
	}
	w.credit -= visited
	writes, end = firstPage(writes, end)
	w.next = Position{Revision: end}
	events := make([]Event, len(writes))
	for i, f := range writes {
		events[i] = Event{Key: f.entry.Key, Version: *f.meta()}
		if w.prevKV {
			events[i].Prev = f.entry.At(f.meta().Revision - 1)
		}
	}
	return events, true
}

// firstPage sorts writes below revision end. It returns about pageEvents of them, those of the first revisions, and the
// revision at which the next page begins.
func firstPage(writes []found, end int64) ([]found, int64) {
	slices.SortFunc(writes, func(a, b found) int { return cmp.Compare(a.meta().Seq, b.meta().Seq) })
	if len(writes) <= pageEvents {
		return writes, end
	}
	end = writes[pageEvents-1].meta().Revision + 1
	n, _ := slices.BinarySearchFunc(writes, end, func(f found, rev int64) int { return cmp.Compare(f.meta().Revision, rev) })
	return writes[:n], end
}
