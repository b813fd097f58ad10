// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package etcdwal rolls a snapshot of an etcd forward with that etcd's WAL. It says which entries count, and checks
// the result. restore.Builder makes the store, with the one replay.
//
//   - wal.go opens the WAL, finds the entries after the snapshot, and words a gap. reach.go says how far back it goes.
//   - ties.go refuses a snapshot and a WAL of different histories.
//   - replay.go applies the entries, and target.go decides up to which one.
//   - revisions.go checks the replay by the revisions that later entries expect.
//   - running.go asks the etcd, if it runs: which entries are committed, and whether its hash is that of the replay.
//
// What always holds, and what the seeded test in test/etcdwal checks:
//   - etcd's files are only read, without a lock.
//   - An entry that a later leader has replaced is never applied. One that may still be replaced is applied only by a
//     restore, because it may have been acknowledged.
//   - A replay that is out of step gives no revision after the last confirmed one, unless a person allows that.
//   - The Result says what the store lacks, and what was not checked.
//   - Memory is that of the store with the versions since its last compaction, of one segment, and 8 bytes for each
//     replayed revision.
package etcdwal
