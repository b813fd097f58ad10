// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package copywatch notices that another process reads the data directory, as backup agents do, and kubeadm before an
// upgrade.
//
// While Watch.Active says so, the store puts off checkpoints, which change the database file in place, and the log puts
// off snapshots, which remove files. The history keeps its expired files. The copy then is of one state, whatever its
// order, and no file vanishes that the copying process has seen in a folder.
//
// There is one rule. A copy lasts while another process has a file of the store, its object history or the log open,
// and for five seconds after such a file that was open for reading is closed. It ends after ten minutes, and the next
// one begins five seconds later at the earliest.
//
// The kernel reports that a file is opened or closed (inotify), but not by which process. So the watch counts both, and
// takes away the files that this process has open (/proc/self/fd). The WAL archive reads a segment every few seconds,
// and announces each time that it closes one (Watch.ClosingSegment). So does a leader that reads entries for another
// member. The kernel merges equal reports that follow each other at once. The count may then end a copy too early, or
// only after the ten minutes. The member's reads of a store that a snapshot replaces look like a copy, too.
//
// The store and the log stop waiting if they need the space: see copied.go in sqlstore/sqldb, and copies.go in
// package server.
//
// The watch only makes copies better. Whether a copy is whole is checked when a server starts on it: see place.go in
// sqlstore/sqldb.
package copywatch
