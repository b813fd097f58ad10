// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package watch delivers the events of a store to watchers.
//
// Place on the request's path: sqlstore gives a Hub the events of each batch that it has applied. etcdapi opens a
// Stream for each gRPC watch stream, and sends the batches that Next returns.
//
// A watcher is synced or lagging. A synced watcher is in the hub's index and gets events from Notify through its
// stream's queue. A watcher is lagging if it starts in the past or if its stream's queue is full. It is then on its
// stream's list, and the stream's reader, in Next, fetches history for it in pages: older events through the store's
// index or from the rows in SQLite (search.go), then recent ones from the ring. When its next revision is above the
// hub's, it joins the hub's index. A slow client therefore only costs its own reader and a bounded amount of memory.
//
// # Locks
//
// There are three locks, taken in this order:
//
//  1. The store's lock. Notify and Restored are called with it held, so there is one such call at a time.
//  2. The hub's mu guards the hub's revision, the index, the ring and the synced watchers. Notify holds it from the
//     first match to the last queue, and a lagging watcher joins the index under it. A watcher therefore misses no
//     event and gets no event twice.
//  3. A stream's mu guards its queue, its set of watchers and its list of lagging ones.
//
// The position of a lagging watcher belongs to the goroutine that calls Next, and needs no lock. Under the hub's lock
// the only method of Store that is called is View, which does not block. Rows and values are read without a lock.
//
// # Order of publication
//
// The store publishes the view with a revision before it notifies the hub, so a client that learns of a revision can
// read it. After a restore, the view and the hub's revision change together under the hub's lock.
//
// # Invariants, by their number in ARCHITECTURE.md
//
//	5  A watcher gets each event once, in revision order, and whole revisions
//	   at a time. A progress notification follows every event up to its
//	   revision. A start below the compacted revision ends the watcher.
//	7  Limits bounds the ring and the queues.
//
// # What the store does
//
// The store reads the pages of history (sqlstore/history.go), because only the store has access to SQLite's rows, and a
// restore may replace them at any time.
package watch
