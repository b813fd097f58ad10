// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package standby keeps a directory up to date from the snapshots and the WAL archive in a backup location, and makes a
// member of it at a failover.
//
// keelsonctl runs a Follower for "snapshot restore --follow", and Promote for "snapshot promote".
//
// The files are in datadir.Dir.Standby: a state file (state.go), and the directory of the store that it names. A store
// from a newer snapshot is built in a second directory, and the state file switches to it when it is durable
// (updater.go). Any other directory is a leftover.
//
// What always holds:
//   - The store is a state that the cluster had, and is at least as far as the state file says. So the process may be
//     killed and the power may fail at any time.
//   - The standby follows what "latest" means (package catalog), also into a restored cluster. It never goes to another
//     store or to one side of a fork unless the operator names that timeline (timelines.go).
//   - A poll costs one short listing, and each sixth one another. Neither depends on what the location has had.
//   - Deleted Secrets are erased as on a member.
//   - The lag grows with this machine's clock unless a new write arrives. No condition but Following is healthy.
//   - The disk holds at most two stores and one snapshot. The memory is that of one store, one file of the WAL archive,
//     and the list of files.
//   - Once a promotion has changed the store, no follower applies an entry to it.
package standby
