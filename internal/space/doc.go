// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package space says what a member does as its disk fills. It has all thresholds of free space, measures that space,
// and recognizes the errors of a full disk. It deletes nothing.
//
// A member measures its disks ten times a second (etcdapi/space.go).
//
// R is --disk-reserve-bytes. S is the larger of R and DefaultReserve. By default both are 128 MiB.
//
//	free space below   the member                                               done by
//	2 S                hurries the compaction, and returns free pages           sqlstore.Store.MakeRoom
//	S + 128 MiB        deletes the spare snapshot                               repair/spare
//	S + 128 MiB        writes no temporary copy of the store, and no longer     backup/schedule, sqlstore/boltfile,
//	                   waits for a program that copies its directory            server/copies.go
//	S + 64 MiB         gives up a scheduled snapshot that it is storing         backup/schedule
//	S + 48 MiB         stops erasing what deleted rows have left                sqlstore.Store.MakeRoom
//	S                  ends slow readers, then deletes the history of objects   sqlstore.Store.MakeRoom
//	R                  refuses writes, but for deletions and vital ones         etcdapi/quota.Reserve
//	1 MiB, at a start  deletes the spare snapshot, then the history             datadir.Dir.Prepare
//
// So writes are refused last, and only if no quorum of other members has room. The disk of the store counts, and for R
// and for copies of the directory also that of the WAL.
//
// The WAL has a rule of its own, in units of its segments: while less than four segments of 64 MB are free,
// raftlog/disk keeps no segment that it does not need. Segments for the receiver of a snapshot need that much on top of
// S + 128 MiB.
package space
