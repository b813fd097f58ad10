// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package monitor warns that backups will not be there when they are needed, although no backup has failed. It only
// tells: by the server log, and by metrics that the alerts and keelsonctl doctor read. It never stops a member or a
// backup.
//
// # Backups that a restore would not find
//
// For the Checker, two facts decide:
//
//   - The mount table says whether the directory outlives the member's container, its unit and a reboot (mount.go).
//   - A follower asks the leader for the newest file in its directory, and looks for that file in its own (peer.go,
//     check.go). An etcd does not answer, and then nothing is claimed. Buckets are compared by their names, because
//     each listing costs money.
//
// A follower that lacks the leader's files leaves a catalog.Lag in its backup location. So a rehearsal or a restore on
// that node knows it, also when the cluster is gone.
//
// # Backups that have ended
//
// The Watcher notices that the member has lost the flags for backups, or that the backup location has lost the
// snapshots, as a directory does whose file system is not mounted.
//
// Each member keeps a record in its data directory (record.go): that it has had backups, and the last snapshots that it
// has seen. The Watcher compares the flags and each listing with it.
//
//	the listing has                     which means
//	one of the recorded snapshots       nothing is lost, or the backups are back
//	none of them, but a newer snapshot  the leader has pruned them since
//	neither                             they are lost
//
// The leader lists through its Watcher before each snapshot, so its own new snapshot hides no loss. A loss stays in the
// record until the backups are back, or a person confirms it. Flags that name another location begin a new record.
package monitor
