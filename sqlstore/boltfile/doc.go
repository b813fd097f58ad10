// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package boltfile converts between a keelson database and etcd's backend file: a bbolt file with etcd's buckets, in
// the schema of etcd 3.7.
//
// A File is what Maintenance.Snapshot sends, which etcdctl, etcdutl and etcd can read, and what a keelson leader sends
// to an etcd that lags too far behind. It is made while it is read, from a sqldb.Copy, which is the state at one index
// of the log: see layout.go. A Stream gives slow readers a File, or the copy itself, which a keelson gets. Import makes
// a database from the file that a leading etcd has sent.
//
// Invariants held here (numbers of ARCHITECTURE.md):
//
//	2  The bucket "key" has the same bytes as that of an etcd with the same log. The file's HashKV therefore
//	   equals the store's.
//	7  A File needs memory for one node of each level of a tree, and for no more than a few rows. The disk is only
//	   used for a slow reader, and not below a reserve of free space. Import needs a few megabytes.
//	8  A temporary file has no name in its directory. If the process ends, the system frees its space. If the disk
//	   changes such a file, the Stream fails before its end. A damaged file makes Import fail, and never ends the
//	   process.
//
// Only this package of the server may import bbolt. etcd's storage packages are not allowed, because they register
// metrics that keelson defines itself.
package boltfile
