// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package locationcheck finds backups that are stored without an error, and that a restore would not find. It only
// tells: by the server log, and by metrics that keelsonctl doctor reads. It never stops a member or a backup.
//
// Place on the request's path: none.
//
// Two facts decide:
//
//   - The mount table says whether the directory outlives the member's container, its unit and a reboot (mount.go).
//   - A follower asks the leader for the newest file in its directory, and looks for that file in its own (peer.go,
//     check.go). An etcd does not answer, and then nothing is claimed. Buckets are compared by their names, because
//     each listing costs money.
//
// A follower that lacks the leader's files leaves a catalog.Lag in its directory. So a rehearsal or a restore on that
// node knows it, also when the cluster is gone.
package locationcheck
