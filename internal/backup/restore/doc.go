// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package restore makes the store of any moment from the snapshots and the stored log of a place.
//
// Place on the request's path: none. keelsonctl restores and reads with it, a standby follows with it, and a member may
// restore itself with it.
//
//	Survey         lists a place
//	Backups.Plan   chooses the timeline and the period of a moment (plan.go), and the entry of a time (clock.go)
//	Plan.Build     writes a snapshot, and replays the log onto it (build.go)
//	Replayer       applies entries to a store, with the users' authority and without a lessor (replayer.go)
//	Plan.Restore   makes a member of it, and says what the world outside may not agree with (notes.go)
//
// What always holds:
//   - A moment is reached exactly, or the error names the nearest ones that can be. The latest moment is the last one
//     of which the place has any trace.
//   - The store is compared with each revision and hash that the cluster has recorded for the replayed entries.
//   - Memory is that of the store, one file of the log, and the versions that one compaction lags behind.
//   - The notes are advice. If they can't be read, they say so, and the restore goes on.
package restore
