// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package ship does the WAL archiving: while this member leads, it stores the committed entries in the backup location,
// beside the scheduled snapshots. Package walarchive has the format of the WAL archive.
//
// At each interval, the package reads the newest entries back from the segments of the WAL. So no write waits for the
// archive, nothing waits in memory, and followers pay nothing.
//
// All state that outlasts a leader is in the backup location. A new leader finds its timeline (begin.go), compares the
// last archived file with its own WAL, and goes on from there (compare.go). That takes a few short listings, however
// many files the location has had. Every twelve intervals it also inspects all files since the newest snapshot, and
// merges and removes files (maintain.go). An inspection has five possible findings:
//
//   - A fork: the archive has entries that this WAL lacks or contradicts. Another machine writes under this timeline,
//     or this one was set back to an older disk. The leader begins a new timeline.
//   - A gap: neither the archive nor the WAL has the next entries. The leader begins a new chain. That happens after
//     an outage of the location that the WAL does not cover. Only the leader holds segments for the archive, so its
//     successor has just those of --max-wals, and none from before a raft snapshot by which it has caught up.
//   - No base snapshot that the files continue. The leader asks the schedule for one (base.go).
//   - This cluster is a clone, and the location is another cluster's. The leader stores nothing.
//   - A split brain: the location has another timeline that is no clone, and has no successor. The leader reports it,
//     records that its own cluster has gone on, and goes on archiving: only an operator knows which of the two counts
//     (splitbrain.go).
//
// Invariants:
//
//   - The metric of completeness moves only while a stored snapshot and the files after it have every applied entry.
//   - While the location is down, the leader keeps WAL segments only within the bounds of disk.WAL.Hold.
//   - Memory is bounded by one file and the names in the location (metrics.Shipping.Files).
package ship
