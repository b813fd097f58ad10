// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package watch

import (
	"errors"
	"sync/atomic"
	"unsafe"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"keelson.io/keelson/sqlstore/mvcc"
	"keelson.io/keelson/sqlstore/wire"
)

// errCompacted says that a part of a watcher's history was compacted before it was read.
var errCompacted = errors.New("watch: the history of a watcher was compacted")

// Event is a write as watchers see it. Prev is the key's version at the revision before, or the zero Meta.
type Event struct {
	Key           string
	Version, Prev mvcc.Meta
	Encoded       []byte // the KeyValue of Version in an event from Store.Page; otherwise nil
}

// Bytes estimates the memory that the event takes in a queue.
func (e *Event) Bytes() int64 {
	return int64(e.Version.Size) + int64(e.Prev.Size) + int64(len(e.Key)) + int64(unsafe.Sizeof(sharedEvent{}))
}

// fitting returns the first events that take up to room bytes together, and their bytes. It splits no revision, and
// returns at least one.
func fitting(events []*sharedEvent, room int64) (fit []*sharedEvent, size int64) {
	whole, wholeSize := 0, int64(0) // of whole revisions
	for i, e := range events {
		if i > 0 && e.Version.Revision != events[i-1].Version.Revision {
			whole, wholeSize = i, size
		}
		if size += e.Bytes(); size > room && whole > 0 {
			return events[:whole], wholeSize
		}
	}
	return events, size
}

// showsPrev says whether a watcher that asks for previous versions gets one with the event. As in etcd it gets none if
// the revision before the event's is compacted, or if the event creates the key, even after a deletion in the same
// transaction. The result must not depend on what is still in memory.
func (e *Event) showsPrev(compactRev int64) bool {
	return e.Prev.Exists() && e.Version.Create != e.Version.Revision && e.Version.Revision > compactRev
}

// needsValue says whether the store has to supply the event's value.
func (e *Event) needsValue() bool { return e.Version.Exists() && e.Encoded == nil }

// sharedEvent is an event in the queues of any number of streams. The first reader encodes it, the others use its
// bytes.
type sharedEvent struct {
	Event
	plain, withPrev atomic.Pointer[[]byte]
}

// share prepares events for encoding.
func share(events []Event) []*sharedEvent {
	all, out := make([]sharedEvent, len(events)), make([]*sharedEvent, len(events))
	for i := range events {
		all[i].Event = events[i]
		out[i] = &all[i]
	}
	return out
}

// slot holds the bytes of the event, with or without the previous version.
func (e *sharedEvent) slot(withPrev bool) *atomic.Pointer[[]byte] {
	if withPrev {
		return &e.withPrev
	}
	return &e.plain
}

// encode returns the bytes of the mvccpb.Event, or nil if it needs a value that is not in memory.
func (e *sharedEvent) encode(s Store, withPrev bool) []byte {
	if data := e.slot(withPrev).Load(); data != nil {
		return *data
	}
	var prev []byte
	kv := e.Encoded
	if e.needsValue() {
		if kv = s.Cached(&e.Version); kv == nil {
			return nil
		}
	}
	if withPrev {
		if prev = s.Cached(&e.Prev); prev == nil {
			return nil
		}
	}
	return e.join(withPrev, kv, prev)
}

// join makes the bytes of the mvccpb.Event from those of its KeyValues. kv is ignored for a deletion.
func (e *sharedEvent) join(withPrev bool, kv, prev []byte) []byte {
	kind := mvccpb.Event_PUT
	if e.Version.Tombstone() {
		kind, kv = mvccpb.Event_DELETE, wire.AppendKeyValue(nil, e.Version.Metadata(e.Key))
	}
	data := wire.AppendEvent(nil, kind, kv, prev)
	e.slot(withPrev).Store(&data)
	return data
}
