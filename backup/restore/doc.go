// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package restore does point-in-time recovery (PITR): it makes the store of a point in time from a backup location,
// and a member of a new cluster from that store. There is one procedure, and a snapshot is a plan without entries.
// keelsonctl restores, rehearses and reads with it, a standby follows with it, and a member may restore itself with it.
//
//	Builder.Build   writes the snapshot of a catalog.Plan, and replays the WAL archive onto it (build.go)
//	Replayer        feeds the WAL archive to package replica (replayer.go), and checks the result (checks.go)
//	Request.Run     makes a member of that store (restore.go), at a revision that no client has seen (revision.go),
//	                and says what the world outside may not agree with (notes.go, later.go)
//	Rehearse        runs it in a temporary directory, and opens the result as a member does (rehearse.go)
//	Compare         says whether "keelsonctl recover" would lose writes that a restore keeps (recovery.go)
//
// What always holds, and what the oracle in test/backups checks:
//   - The store has exactly the keys, values and leases of the point in time.
//   - The result names all archived writes that it lacks.
//   - The store is compared with each revision and hash that the cluster has recorded for the replayed entries.
//   - Memory is that of the store, one file of the WAL archive, and the versions that one compaction lags behind.
//   - The notes are advice. They read later entries only when the directory is complete, and within a budget. If
//     they lack some, they say so.
package restore
