// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package mvcc

// View is one state of the store as readers see it. It never changes.
type View struct {
	Tree            Tree
	Revision        int64
	CompactRevision int64 // below it nothing can be read; -1 before the first compaction
	// Restores counts the restores before this view. The same row number may belong to another write after a restore.
	Restores int
}

// Pair is a key with the version that a reader sees.
type Pair struct {
	Key     string
	Version Meta
}

// bounds converts a request's key and range_end to [lo, hi) of the index. An empty hi means no upper end. single says
// that only the key itself is requested.
func bounds(key, end []byte) (lo, hi string, single bool) {
	switch {
	case len(end) == 0:
		return StringOf(key), "", true
	case len(end) == 1 && end[0] == 0:
		return StringOf(key), "", false
	}
	return StringOf(key), StringOf(end), false
}

// emptyRange recognizes bounds that can't hold a key, so that the index need not be searched.
func emptyRange(lo, hi string) bool { return hi != "" && lo >= hi }

// Count returns the number of keys in the range that exist at rev. At the view's own revision it costs O(log n).
func (w *View) Count(key, end []byte, rev int64) int64 {
	lo, hi, single := bounds(key, end)
	if single {
		if e, ok := w.Tree.Get(lo); ok && e.Exists(rev) {
			return 1
		}
		return 0
	}
	if emptyRange(lo, hi) {
		return 0
	}
	if rev == w.Revision {
		return int64(w.Tree.Count(lo, hi))
	}
	var n int64
	w.Tree.Scan(lo, hi, func(e *Entry) bool {
		if e.Exists(rev) {
			n++
		}
		return true
	})
	return n
}

// Each calls fn for each key of the range that exists at rev, in key order. It ends when fn returns false. At the
// view's own revision, deleted keys cost nothing. The arguments of fn are valid only during the call.
func (w *View) Each(key, end []byte, rev int64, fn func(key string, v *Meta) bool) {
	lo, hi, single := bounds(key, end)
	if single {
		if e, ok := w.Tree.Get(lo); ok && e.Exists(rev) {
			fn(lo, new(e.At(rev)))
		}
		return
	}
	if emptyRange(lo, hi) {
		return
	}
	ascend := w.Tree.items.Ascend
	if rev == w.Revision {
		ascend = w.Tree.items.AscendLive
	}
	ascend(lo, hi, unpacking(func(e *Entry) bool {
		v := e.Latest(rev)
		return v == nil || v.Tombstone() || fn(e.Key, v)
	}))
}

// Entries calls fn for each entry of the range in key order, also for deleted keys that have history. It ends when fn
// returns false. fn may keep the entries.
func (w *View) Entries(key, end []byte, fn func(*Entry) bool) {
	lo, hi, single := bounds(key, end)
	if single {
		if e, ok := w.Tree.Get(lo); ok {
			fn(e.Clone())
		}
		return
	}
	if !emptyRange(lo, hi) {
		w.Tree.Scan(lo, hi, func(e *Entry) bool { return fn(e.Clone()) })
	}
}

// Rewritten is Entries for all keys that have more than one write. It does not decode the other entries.
func (w *View) Rewritten(fn func(*Entry) bool) {
	visit := unpacking(func(e *Entry) bool { return fn(e.Clone()) })
	w.Tree.items.Ascend("", "", func(key, data []byte, earlier *[]Meta) bool {
		return earlier == nil || visit(key, data, earlier)
	})
}

// Keeps says whether a write survives the last compaction. A write at the compacted revision itself does not survive if
// the same transaction wrote the key again.
func (w *View) Keeps(key string, write *Meta) bool {
	if write.Revision > w.CompactRevision {
		return true
	}
	left, ok := w.Tree.Get(key)
	if !ok {
		return false
	}
	m := left.Latest(w.CompactRevision)
	return m != nil && m.Revision == write.Revision && m.Sub == write.Sub
}
