// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package watch

import (
	"container/list"
	"sync/atomic"

	"keelson.io/keelson/sqlstore/mvcc"
)

// watcher is guarded by the hub's lock while it is synced. While it is lagging, next, credit and needed belong to its
// stream's reader.
type watcher struct {
	id       int64
	lo, hi   string // hi is empty for a single key and for no upper end
	single   bool
	prevKV   bool
	filter   Filter
	start    int64
	stream   *Stream
	canceled atomic.Bool

	lagging *list.Element // in the stream's list, nil while the watcher is not there; guarded by the stream's mu
	synced  bool
	next    Position       // of the lowest revision not delivered yet
	credit  int64          // keys that search may visit
	needed  int64          // credit for another search, after one that took too long
	pending []*sharedEvent // gathered by Notify

	// These belong to the stream's reader.
	returned int64 // the revision of the last event that Next has returned
	owed     int64 // if Next has failed for this watcher: the first revision that it may have left out
}

// newWatcher checks a request. Errors: ErrEmptyRange.
func newWatcher(st *Stream, r Request) (*watcher, error) {
	w := &watcher{
		lo: string(r.Key), prevKV: r.PrevKV, filter: r.Filter,
		start: r.StartRevision, stream: st, single: len(r.End) == 0,
	}
	if len(r.End) > 0 && !(len(r.End) == 1 && r.End[0] == 0) {
		w.hi = string(r.End)
		if w.lo >= w.hi {
			return nil, ErrEmptyRange
		}
	}
	return w, nil
}

// selects says whether the watcher shows a put or a deletion of a key.
func (w *watcher) selects(key string, deleted bool) bool {
	if w.single && key != w.lo || key < w.lo || w.hi != "" && key >= w.hi {
		return false
	}
	return w.passes(deleted)
}

func (w *watcher) passes(deleted bool) bool {
	if deleted {
		return !w.filter.NoDelete
	}
	return !w.filter.NoPut
}

// wants reports whether w gets an event of a key in its range.
func (w *watcher) wants(e *Event) bool {
	return e.Version.Revision >= w.next.Revision && w.passes(e.Version.Tombstone())
}

// choose returns the events that w shows and that the view's last compaction has left.
func (w *watcher) choose(revisions [][]Event, view *mvcc.View) []Event {
	var out []Event
	for _, events := range revisions {
		for i := range events {
			if e := &events[i]; w.selects(e.Key, e.Version.Tombstone()) && view.Keeps(e.Key, &e.Version) {
				out = append(out, *e)
			}
		}
	}
	return out
}

// limit returns the first events of a page, up to room bytes. The next page begins with the first event that is left
// out.
func (w *watcher) limit(events []*sharedEvent, room int64) []*sharedEvent {
	fit, _ := fitting(events, room)
	if len(fit) < len(events) {
		w.next = Position{Revision: events[len(fit)].Version.Revision}
	}
	return fit
}
