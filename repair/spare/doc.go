// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package spare keeps a snapshot that the WAL reaches, in the data directory of each member without backups. If a
// power cut tears the store, "snapshot restore --etcd-wal" rolls that snapshot forward.
//
// Package schedule makes and verifies it. While its directory exists, the WAL renames the segments that it purges
// (raftlog/disk/spare.go). The Keeper removes what no snapshot needs. The directory is its only memory.
//
// The Keeper makes a snapshot:
//   - when the WAL reaches back to no snapshot, as after a bootstrap, a takeover from etcd or a restore
//   - after each start in a cluster of several members, because a snapshot from the leader may have come just before
//     the stop
//   - after a change of membership, and after a snapshot from the leader
//   - when the last snapshot is 23 hours old
//   - when the purged segments are larger than the store, or than about 500 MB
//
// The members take turns, so that a quorum keeps its disks quiet (turns.go). Voters go first, in the order of their
// IDs. A turn lasts five seconds, plus one for each 4 MiB of the store, and at most five minutes. With a store of
// 100 MiB, the second member waits 30 seconds, and the third a minute. A member does not wait if that could leave it
// without a usable snapshot: after a snapshot from the leader, or when the last one is about to be removed because of
// its age, a lack of space, or the number of purged segments.
//
// A schedule does not prove that there are backups. So the Keeper goes on until it sees a verified backup of the
// member's current timeline that is at least as new as the spare snapshot (backups.go).
//
// What always holds, in this order:
//   - A member that has found corruption deletes nothing. One that refuses to start has no Keeper.
//   - The spare snapshot gives up its space before the history of objects does, and long before a write is refused.
//   - There are at most two snapshots, and 16 purged segments. None is kept for more than a day, because of the deleted
//     Secrets in them.
//   - The older snapshot goes only when the newer one is verified, and three minutes old, so that it has left a
//     disk's write cache.
package spare
