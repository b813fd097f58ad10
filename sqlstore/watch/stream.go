// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package watch

import (
	"container/list"
	"context"
	"sync"
)

// item is an element of a stream's queue.
type item struct {
	batch  Batch // without events
	w      *watcher
	events []*sharedEvent
	bytes  int64
}

// Stream is a set of watchers with one reader, like a gRPC Watch stream. Watch, Cancel and the Progress calls may run
// beside one Next.
type Stream struct {
	hub  *Hub
	wake chan struct{} // capacity 1: wakes Next
	room chan struct{} // capacity 1: the queue has shrunk

	mu       sync.Mutex
	closed   bool
	nextID   int64
	watchers map[int64]*watcher
	queue    []item
	bytes    int64     // of queue, and of batches that the client has not received
	lagging  list.List // of *watcher; the first one is the next to be advanced
}

// NewStream opens a stream. It must be closed by Close.
func (h *Hub) NewStream() *Stream {
	h.counts.streams.Add(1)
	return &Stream{
		hub:      h,
		wake:     make(chan struct{}, 1),
		room:     make(chan struct{}, 1),
		watchers: make(map[int64]*watcher),
	}
}

// Watch adds a watcher, queues its Created and returns the watcher's id. It waits while the client has too many
// unread responses. Errors: ErrEmptyRange, ErrExists, ErrClosed, ctx's.
func (st *Stream) Watch(ctx context.Context, r Request) (int64, error) {
	w, err := newWatcher(st, r)
	if err != nil {
		return 0, err
	}
	if err := st.waitForRoom(ctx); err != nil {
		return 0, err
	}
	h := st.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	st.mu.Lock()
	defer st.mu.Unlock()
	if err := st.register(w, r.ID); err != nil {
		return 0, err
	}
	h.counts.watchers.Add(1)
	st.enqueue(item{w: w, batch: Batch{Kind: Created, WatchID: w.id, Revision: h.rev}})
	if r.StartRevision == 0 || r.StartRevision > h.rev {
		w.next = Position{Revision: max(h.rev+1, r.StartRevision)}
		h.index.insert(w)
		return w.id, nil
	}
	w.next = Position{Revision: r.StartRevision}
	st.enlist(w)
	return w.id, nil
}

// register gives the watcher its id; the caller holds mu.
func (st *Stream) register(w *watcher, id int64) error {
	if st.closed {
		return ErrClosed
	}
	if id == 0 {
		for st.watchers[st.nextID] != nil {
			st.nextID++
		}
		id = st.nextID
		st.nextID++
	} else if st.watchers[id] != nil {
		return ErrExists
	}
	w.id = id
	st.watchers[id] = w
	return nil
}

// Cancel ends a watcher and queues its Canceled.
// Errors: ErrNotFound, ErrClosed, ctx's.
func (st *Stream) Cancel(ctx context.Context, id int64) error {
	if err := st.waitForRoom(ctx); err != nil {
		return err
	}
	h := st.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	st.mu.Lock()
	defer st.mu.Unlock()
	w := st.watchers[id]
	if w == nil {
		return ErrNotFound
	}
	st.drop(w)
	st.enqueue(item{batch: Batch{Kind: Canceled, WatchID: id, Revision: h.rev}})
	return nil
}

// drop removes a watcher; the caller holds both locks.
func (st *Stream) drop(w *watcher) {
	w.canceled.Store(true)
	st.hub.index.remove(w)
	delete(st.watchers, w.id)
	st.unlist(w)
	st.hub.counts.watchers.Add(-1)
}

// enlist adds a watcher to the lagging list; the caller holds mu.
func (st *Stream) enlist(w *watcher) {
	w.credit, w.needed = firstCredit, 0
	w.lagging = st.lagging.PushBack(w)
	st.hub.counts.lagging.Add(1)
}

// unlist removes a watcher from the lagging list and reports whether it was there; the caller holds mu.
func (st *Stream) unlist(w *watcher) bool {
	if w.lagging == nil {
		return false
	}
	st.lagging.Remove(w.lagging)
	w.lagging = nil
	st.hub.counts.lagging.Add(-1)
	return true
}

// Progress queues a Progress for a watcher if the watcher is synced. It reports whether it did. The batch follows
// every event up to its revision.
func (st *Stream) Progress(id int64) bool {
	h := st.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	st.mu.Lock()
	defer st.mu.Unlock()
	w := st.watchers[id]
	if w == nil || !w.synced || h.rev < w.start || len(st.queue) >= st.hub.limits.StreamItems {
		return false
	}
	st.enqueue(item{w: w, batch: Batch{Kind: Progress, WatchID: id, Revision: h.rev}})
	return true
}

// ProgressAll queues one Progress with id ProgressAll if the stream has watchers, all of them are synced, and none
// starts in the future. It reports whether it did.
func (st *Stream) ProgressAll() bool {
	h := st.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	st.mu.Lock()
	defer st.mu.Unlock()
	if len(st.watchers) == 0 || len(st.queue) >= st.hub.limits.StreamItems {
		return false
	}
	for _, w := range st.watchers {
		if !w.synced || h.rev < w.start {
			return false
		}
	}
	st.enqueue(item{batch: Batch{Kind: Progress, WatchID: ProgressAll, Revision: h.rev}})
	return true
}

// LastProgress is for the reader, after its last Next. It returns a Progress for each watcher that has got further than
// its start and its last event show. Next has returned every event up to that revision; queued ones come after it.
func (st *Stream) LastProgress() []Batch {
	h := st.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	st.mu.Lock()
	defer st.mu.Unlock()
	reached := make(map[*watcher]int64, len(st.watchers))
	for _, w := range st.watchers {
		switch {
		case w.owed != 0:
			reached[w] = w.owed - 1
		case w.synced:
			reached[w] = h.rev
		default:
			reached[w] = w.next.Revision - 1
		}
	}
	for _, it := range st.queue {
		switch it.batch.Kind {
		case Created:
			reached[it.w] = 0
		case Events:
			reached[it.w] = min(reached[it.w], it.events[0].Version.Revision-1)
		}
	}
	var all []Batch
	for w, rev := range reached {
		// Older clients resume at the revision of a progress, not after it, and would get its event again.
		if rev >= w.start && rev > w.returned {
			all = append(all, Batch{Kind: Progress, WatchID: w.id, Revision: rev})
		}
	}
	return all
}

// Close ends all watchers and makes Next return ErrClosed.
func (st *Stream) Close() {
	h := st.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.closed {
		return
	}
	st.closed = true
	for _, w := range st.watchers {
		st.drop(w)
	}
	h.counts.backlog.Add(-st.bytes)
	for i := range st.queue {
		h.counts.pending.Add(-int64(len(st.queue[i].events)))
	}
	st.queue, st.bytes = nil, 0
	h.counts.streams.Add(-1)
	signal(st.wake)
	signal(st.room)
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// waitForRoom blocks a client that sends requests faster than it reads responses.
func (st *Stream) waitForRoom(ctx context.Context) error {
	for {
		st.mu.Lock()
		full, closed := len(st.queue) >= st.hub.limits.StreamItems, st.closed
		st.mu.Unlock()
		if closed {
			return ErrClosed
		}
		if !full {
			return nil
		}
		select {
		case <-st.room:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// enqueue appends to the queue; the caller holds mu.
func (st *Stream) enqueue(it item) {
	st.queue = append(st.queue, it)
	st.bytes += it.bytes
	st.hub.counts.backlog.Add(it.bytes)
	st.hub.counts.pending.Add(int64(len(it.events)))
	signal(st.wake)
}

// push queues the events that Notify has gathered for w, in batches of up to maxPageBytes. If the queue is full, it
// returns false and leaves the rest in w.pending. The caller holds the hub's lock.
func (st *Stream) push(w *watcher) bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	l := st.hub.limits
	for len(w.pending) > 0 {
		events, n := fitting(w.pending, maxPageBytes)
		if len(st.queue) > 0 && (len(st.queue) >= l.StreamItems || st.bytes+n > l.StreamBytes || st.hub.counts.backlog.Load()+n > l.BacklogBytes) {
			return false
		}
		rev := events[len(events)-1].Version.Revision
		w.next = Position{Revision: rev + 1}
		st.enqueue(item{w: w, events: events, bytes: n, batch: Batch{WatchID: w.id, Revision: rev}})
		w.pending = w.pending[len(events):]
	}
	return true
}

// lag adds a watcher that was just removed from the index to the lagging list; the caller holds the hub's lock.
func (st *Stream) lag(w *watcher, next int64) {
	st.mu.Lock()
	defer st.mu.Unlock()
	w.next = Position{Revision: next}
	st.enlist(w)
	signal(st.wake)
}
