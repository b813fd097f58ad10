// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package spare keeps a snapshot that the WAL reaches, in the data directory of each member without backups. If a
// power cut tears the store, "snapshot restore --etcd-wal" rolls that snapshot forward.
//
// Package schedule makes and verifies it. While its directory exists, the WAL renames the segments that it purges
// (raftlog/disk/spare.go). The Keeper makes the next snapshot when these segments are larger than the store, when the
// last snapshot is almost a day old, after a change of membership, and after a snapshot from the leader. The members
// take turns (turns.go). The Keeper removes what no snapshot needs. The directory is its only memory.
//
// A schedule does not prove that there are backups. So the Keeper goes on until it sees one (backups.go).
//
// Place on the request's path: none.
//
// What always holds, in this order:
//   - A member that has found corruption deletes nothing. One that refuses to start has no Keeper.
//   - The spare snapshot gives up its space before the history of objects does, and long before a write is refused.
//   - There are at most two snapshots, and 16 purged segments. None is kept for more than a day, because of the deleted
//     Secrets in them.
//   - The older snapshot goes only when the newer one is verified, and old enough to have left a disk's write cache.
package spare
