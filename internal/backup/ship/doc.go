// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package ship stores the committed entries of the log beside the scheduled snapshots, while this member leads. Package
// timeline has the format.
//
// Place on the request's path: none. At each interval it reads the newest entries back from the segments of the
// write-ahead log. So no write waits for it, nothing waits in memory, and followers pay nothing.
//
// The backup location is the shipper's only memory. A new leader finds its timeline (begin.go), compares the last file
// with its own log, and goes on from there (compare.go). That takes a few short listings, whatever the location has
// had. Beside the shipping, it looks at all files since the newest snapshot every twelve intervals, and merges and
// removes files (keep.go). A look has five possible findings:
//
//   - A fork: the location has entries that this log lacks or contradicts. Another machine writes under this timeline,
//     or this one was set back. The leader begins a new timeline.
//   - A gap: neither the location nor the segments have the next entries. The leader begins a new chain.
//   - No snapshot that the files continue. The leader asks the schedule for one (base.go).
//   - This cluster is a clone, and the location is another cluster's. The leader stores nothing.
//   - A rival: another timeline that is no clone, and has no successor. The leader tells of it, records that
//     its own cluster has gone on, and goes on storing: only a person knows which of the two counts (rivals.go).
//
// Invariants:
//
//   - The metric of completeness moves only while a stored snapshot and the files after it have every applied entry.
//   - While the location is down, the leader keeps segments only within the bounds of disk.WAL.Hold.
//   - Memory is bounded by one file and the names in the location (metrics.Shipping.Files).
package ship
