// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package watch

import (
	"context"
	"errors"
	"runtime"
	"slices"

	"keelson.io/keelson/sqlstore/mvcc"
)

// Next returns the stream's next batch, and waits until there is one. Errors: ErrClosed, ctx's, or an error of the
// database.
func (st *Stream) Next(ctx context.Context) (Batch, error) {
	for {
		if err := ctx.Err(); err != nil {
			return Batch{}, err
		}
		it, w, err := st.pop()
		if err != nil {
			return Batch{}, err
		}
		var b Batch
		var ok bool
		var counted int64
		switch {
		case w != nil:
			counted = st.reserve()
			from := w.next.Revision
			if b, ok, err = st.advance(ctx, w, counted); err != nil {
				w.owed = from
			}
		case it != nil:
			counted = it.bytes
			b, ok, err = st.finish(ctx, it)
		default:
			select {
			case <-st.wake:
				continue
			case <-ctx.Done():
				return Batch{}, ctx.Err()
			}
		}
		b.Sent = st.hold(b.Events, counted)
		if ok || err != nil {
			return b, err
		}
	}
}

// Bounds of the memory for a page of history. Batches of up to minPageBytes are not counted once they are returned.
const (
	minPageBytes = 16 << 10
	maxPageBytes = 4 << 20
	// pageShare is the part of the free memory that a page may take, as a divisor. Clients that do not read therefore
	// leave memory for others, whose pages only become smaller.
	pageShare = 8
)

// reserve counts memory for a page of history, and returns its bytes.
func (st *Stream) reserve() int64 {
	h := st.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	room := min(max((h.limits.BacklogBytes-h.counts.backlog.Load())/pageShare, minPageBytes), maxPageBytes)
	st.count(room)
	return room
}

// hold counts the events of a batch, in place of the bytes counted for it before. It returns the function that ends the
// counting, nil for a small batch.
func (st *Stream) hold(events [][]byte, before int64) func() {
	var n int64
	for _, e := range events {
		n += int64(len(e))
	}
	if n <= minPageBytes {
		st.count(-before)
		return nil
	}
	st.count(n - before)
	return func() { st.count(-n) }
}

// count adds n bytes to those of the stream, unless it is closed.
func (st *Stream) count(n int64) {
	st.mu.Lock()
	defer st.mu.Unlock()
	if !st.closed {
		st.bytes += n
		st.hub.counts.backlog.Add(n)
	}
}

// pop removes the head of the queue or, if the queue is empty, returns a lagging watcher.
func (st *Stream) pop() (*item, *watcher, error) {
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.closed {
		return nil, nil, ErrClosed
	}
	if len(st.queue) == 0 {
		first := st.lagging.Front()
		if first == nil {
			return nil, nil, nil
		}
		// Rotate the list, so that a long history does not delay the other watchers.
		st.lagging.MoveToBack(first)
		return nil, first.Value.(*watcher), nil
	}
	it := st.queue[0]
	st.queue[0] = item{}
	if st.queue = st.queue[1:]; len(st.queue) == 0 {
		st.queue = nil
	}
	st.hub.counts.pending.Add(-int64(len(it.events)))
	signal(st.room)
	return &it, nil, nil
}

// finish encodes a queued item. It returns false if the item's watcher was removed.
func (st *Stream) finish(ctx context.Context, it *item) (Batch, bool, error) {
	if it.w != nil && it.w.canceled.Load() && it.batch.Kind != Created {
		return Batch{}, false, nil
	}
	if len(it.events) == 0 {
		return it.batch, true, nil
	}
	defer clear(it.events) // the next item may have the same array, which would keep them in memory
	return st.encode(ctx, it.w, it.events, it.batch)
}

// encodedTogether is the number of events whose values are read together if they are not in memory. It bounds the
// memory of the values, and a read of so many rows costs little more for each than a larger one.
const encodedTogether = 64

// encode adds the bytes of events to b. It returns false if the watcher was removed.
func (st *Stream) encode(ctx context.Context, w *watcher, events []*sharedEvent, b Batch) (Batch, bool, error) {
	compactRev := st.hub.store.View().CompactRevision
	b.Events = make([][]byte, 0, len(events))
	withPrev := func(e *sharedEvent) bool { return w.prevKV && e.showsPrev(compactRev) }
	for group := range slices.Chunk(events, encodedTogether) {
		var err error
		b.Events, err = st.encodeGroup(ctx, group, withPrev, b.Events)
		if errors.Is(err, errCompacted) {
			b, ok := st.compacted(w)
			return b, ok, nil
		}
		if err != nil {
			w.owed = events[0].Version.Revision
			return Batch{}, false, err
		}
		if len(group) == encodedTogether {
			runtime.Gosched() // requests that wait for this processor come first
		}
	}
	w.returned = events[len(events)-1].Version.Revision
	st.hub.counts.events.Add(int64(len(events)))
	return b, true, nil
}

// encodeGroup appends the bytes of events to out. Errors: errCompacted, or the store's.
func (st *Stream) encodeGroup(
	ctx context.Context, events []*sharedEvent, withPrev func(*sharedEvent) bool, out [][]byte,
) ([][]byte, error) {
	var writes []mvcc.Pair // of the events that can't be encoded yet
	first := len(out)
	for _, e := range events {
		shown := withPrev(e)
		data := e.encode(st.hub.store, shown)
		out = append(out, data)
		if data == nil && e.needsValue() {
			writes = append(writes, mvcc.Pair{Key: e.Key, Version: e.Version})
		}
		if data == nil && shown {
			writes = append(writes, mvcc.Pair{Key: e.Key, Version: e.Prev})
		}
	}
	if len(writes) == 0 {
		return out, nil
	}
	values, err := st.hub.store.Values(ctx, writes)
	if err != nil {
		return nil, err
	}
	for i, e := range events {
		if out[first+i] != nil {
			continue
		}
		var prev []byte
		kv := e.Encoded
		if e.needsValue() {
			if kv, values = values[0], values[1:]; kv == nil {
				return nil, errCompacted
			}
		}
		shown := withPrev(e)
		if shown { // as in etcd, a compacted previous version is left out
			prev, values = values[0], values[1:]
		}
		out[first+i] = e.join(shown, kv, prev)
	}
	return out, nil
}

// compacted cancels a watcher whose history was compacted.
func (st *Stream) compacted(w *watcher) (Batch, bool) {
	h := st.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	st.mu.Lock()
	defer st.mu.Unlock()
	if w.canceled.Load() || st.closed {
		return Batch{}, false
	}
	st.drop(w)
	compactRev := h.store.View().CompactRevision
	return Batch{Kind: Compacted, WatchID: w.id, Revision: h.rev, CompactRevision: compactRev}, true
}

// advance reads one page of history for a lagging watcher, of up to room bytes.
func (st *Stream) advance(ctx context.Context, w *watcher, room int64) (Batch, bool, error) {
	if w.canceled.Load() {
		return Batch{}, false, nil
	}
	events, synced, err := st.hub.catchUp(ctx, w, room)
	if errors.Is(err, errCompacted) {
		b, ok := st.compacted(w)
		return b, ok, nil
	}
	if err != nil {
		return Batch{}, false, err
	}
	if synced || len(events) == 0 {
		return Batch{}, false, nil
	}
	// As in etcd, this is the revision that the watcher will reach, not the one that it has reached.
	rev := max(events[len(events)-1].Version.Revision, st.hub.store.View().Revision)
	return st.encode(ctx, w, events, Batch{WatchID: w.id, Revision: rev})
}

// join adds a caught-up watcher to the hub's index. The caller holds the hub's lock, so that no event is missed.
func (st *Stream) join(w *watcher) {
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.unlist(w) {
		st.hub.index.insert(w)
	}
}
