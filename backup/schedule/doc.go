// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package schedule makes the server's scheduled snapshots: it stores them with package archive and prunes the old
// ones.
//
// The package reads the store beside the requests. No write waits for a snapshot.
//
// Every member runs the schedule, and only the leader makes snapshots. The place is the schedule's only memory: a
// snapshot is due when the schedule has a time after that of the newest snapshot in the place. Therefore a new leader
// goes on where the old one was lost, and a time that was missed is caught up. An empty place gets its first snapshot
// at once. A Log may need further ones.
//
// Invariants:
//
//   - A slow or absent place does not hold up checkpoints for long. A snapshot in etcd's format is streamed, and its
//     rest goes to a temporary file if the place is too slow (boltfile.Stream). For the native format, the store is
//     copied to a temporary file first, and checked there.
//   - There is one temporary file at most. Neither it nor a snapshot in a folder takes from the Options.ReserveBytes of
//     the data's disk. The snapshot is given up if others take much of them while it is stored.
//   - Old snapshots are pruned after a new one is stored and verified, or if there is no space for it. The newest
//     snapshots, as many as the policy keeps, always stay.
//   - A failure is logged, counted by its reason, and followed by another attempt after a minute, or later if attempts
//     before it have failed too. That includes credentials that can't be read: they never keep a member from serving.
package schedule
