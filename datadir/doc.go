// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package datadir knows the files of a member, an etcd's or keelson's, and makes the one out of the other.
//
// Both servers keep the same write-ahead log and the same .snap files. They differ in the store: member/snap/db is
// etcd's bbolt file, and member/snap/keelson.db is keelson's SQLite file. A directory may hold both. Each is the
// state after some entry, and the log tells which one is current: see current.go. A server can start from its own file
// while the log reaches back to that entry. TakeOver makes keelson's file from etcd's, and GiveBack etcd's from
// keelson's. SetAside renames etcd's file before keelson acknowledges a write that the file lacks.
//
// Prepare makes the files ready for the start of a server.
// MoveAside makes room for a new start after an error that IsDamage.
// Keep makes room for a restore or a join, and PutBack undoes that.
//
// OpenStopped is the way into a member for everything that only reads. It writes nothing into the member's directories.
//
// OpenSurvivor is the way into a member that is to continue alone, after its cluster has lost the quorum.
//
// MakeStandby closes a directory to all servers, and Promote makes a member of the store that was kept there.
//
// The server uses the package before it opens its store and after its first write to the log, and keelsonctl uses it
// for migrations, for recovery and to read members that do not run.
//
// Invariants, by their number in ARCHITECTURE.md:
//
//	3  A new store has a temporary name until it is complete and durable. After a crash the same call starts again.
//	8  A directory that can't be used is refused before anything in it is changed.
package datadir
