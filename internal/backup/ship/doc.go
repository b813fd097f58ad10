// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package ship stores the committed entries of the log beside the scheduled snapshots, while this member leads.
// Package timeline has the format.
//
// Place on the request's path: none. At each interval it reads the newest entries back from the segments of the
// write-ahead log. So no write waits for it, nothing waits in memory, and followers pay nothing.
//
// The place is the shipper's only memory. A new leader lists it, compares its end with its own log, and goes on from
// there (compare.go). It repeats that every twelve intervals, with three possible findings:
//
//   - A fork: the place has entries that this log lacks or contradicts. Another machine writes under this timeline, or
//     this one was set back. The leader begins a new timeline.
//   - A gap: neither the place nor the segments have the next entries. The leader begins a new chain.
//   - No snapshot that the files continue. The leader asks the schedule for one (base.go).
//
// Merging and retention run beside it (tidy.go).
//
// Invariants:
//
//   - The metric of completeness moves only while a stored snapshot and the files after it have every applied entry.
//   - While the place is down, the leader keeps segments only within the bounds of disk.WAL.Hold.
//   - Memory is bounded by one file and the names in the place.
//
// Allowed imports: raftlog, sqlstore, sqlstore/archive, metrics, raft's messages, clockwork, zap.
package ship
