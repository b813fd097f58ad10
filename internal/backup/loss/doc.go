// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package loss notices that a cluster's backups have ended without an error: the member has lost their flags, or the
// backup location has lost the snapshots, as a directory does whose file system is not mounted. It only tells, by the
// server log and by a metric that an alert and keelsonctl doctor read. It never stops a member or a backup.
//
// Place on the request's path: none.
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
package loss
