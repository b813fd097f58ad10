// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package kine makes a keelson database from the SQLite file of kine, the datastore of a k3s server without etcd.
//
// keelsonctl calls Import once, when a cluster moves to keelson.
//
// kine has one row per write. The row's id is the revision, so resourceVersions stay what they are. Four things differ
// from etcd:
//
//   - Rows named gap-N fill the ids of failed transactions. Import skips them, because revisions may have gaps.
//   - The row compact_rev_key holds the compacted revision in its column prev_revision. In etcd it is the value of a
//     key that kube-apiserver writes. kube-apiserver ends if the key is missing, so Import writes it.
//   - A lease is only a time to live, which is also its id. All keys with the same time share the id, and kine counts
//     the time anew when it starts. Import grants one lease for each id, with its whole time left.
//   - Keys have no version. Import counts the writes that it finds.
//
// Invariants, by their number in ARCHITECTURE.md:
//
//	4  The revision of the new store is the highest id of kine's table.
//	7  Memory holds the keys that exist, without their values, and one batch of rows.
//	8  kine's file is read in one transaction and not written. A file that a running k3s uses is refused.
package kine
