// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package repair checks the files of a stopped member, and names the restore that loses least. The server prints that
// when it refuses to start, and doctor when it is asked.
//
// examine.go checks keelson's files. It compares how far the WAL carries each base: the store, the spare snapshots, the
// empty store before entry 1, and the file that a takeover has left. report.go words the result, also for an etcd.
//
// The package only reads the member's files, and repairs nothing: a person starts the restore.
package repair
