// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package standby keeps a directory up to date from the snapshots and the log in a place, and makes a member of it.
//
// Place on the request's path: none. keelsonctl runs a Follower for "snapshot restore --follow", and Promote for
// "snapshot promote".
//
// The files are in datadir.Dir.Standby: a state file (state.go), and the folder of the store that it names. A store
// from a newer snapshot is built in a second folder, and the state file switches to it when it is durable. Any other
// folder is a leftover.
//
// What always holds:
//   - The store is a state that the cluster had, and is at least as far as the state file says. So the process may be
//     killed and the power may fail at any moment.
//   - The standby stays on its timeline until the operator names another. After a fork it stays where it is.
//   - The lag grows with this machine's clock unless a new write arrives. No condition but Following is healthy.
//   - The disk holds at most two stores and one snapshot. The memory is that of one store, one file of the log, and the
//     list of files.
//   - Once a promotion has changed the store, no follower applies an entry to it.
//
// Allowed imports: cmd/datadir, cmd/internal/replay, sqlstore and the packages below it, Prometheus' client.
package standby
