// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package disk keeps a raft log in etcd's files: segments of a write-ahead log in <data-dir>/member/wal, snapshot
// metadata in <data-dir>/member/snap. etcd's own packages create and read them.
//
// On a request's path it is the last step of raftlog: a batch of entries becomes one write and one fdatasync. The
// package adds the handling of failures to etcd's packages:
//
//   - Opening reads back only as far as the state machine needs. Before anything is written, it refuses a directory
//     that another process holds, a log that does not reach back far enough, and a damaged log, with file and byte
//     offset. Only a torn write that was never synced is cut off (damage.go), and the original file is kept beside it.
//   - A write that fails because the disk is full can be repeated: Reopen removes the incomplete write.
//   - Segments are released only up to a snapshot whose index the state machine holds durably. Their numbers
//     decide which are removed, not the locks on their files.
//
// A Reader reads the WAL of another process, such as an etcd, without a lock (reader.go, span.go). It also sees
// the purged segments that a spare snapshot needs (spare.go).
//
// Why the package scans the log itself: etcd's wal package can't distinguish a damaged length from a torn write, and
// its Repair then deletes entries that were synced and acknowledged. TestRepairOfEtcdLosesEntries shows this.
//
// Why the package appends records itself: etcd's wal package allocates each entry anew and copies it three times.
// TestFilesAreThoseOfEtcd shows that both write the same bytes.
//
// Invariants held here (numbers of ARCHITECTURE.md): 1, the fdatasync; 3, the release of segments.
//
// raftlog's Storage interface uses the types of this package.
package disk
