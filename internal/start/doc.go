// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package start decides what a member does at its start, and does it up to the point where the log is opened.
//
// Place on the request's path: before it. Decide (decide.go) is a pure function of three facts: what the directory has,
// what the peers say, and what the backup location has. A Member gathers them again and again, until the decision is
// not Wait. The first row that fits counts.
//
// # A member without data
//
//	the peers                        the location             the member
//	a cluster runs                   anything                 joins it
//	anything                         has any backup           waits; an only founder refuses, or restores itself
//	anything                         has not answered         waits
//	a founder is silent, or objects  is empty                 waits
//	the founders have no data        is empty                 founds the cluster
//
// The location counts with --snapshot-log-interval, or as --snapshot-on-empty-start says. A founder objects for as long
// as it has no proof that its location is empty. With --auto-join, all founders must answer, and the leader admits a
// member that joins (search.go, by etcdapi/autojoin). Without it, most founders must answer, and a person adds a member
// (founders.go, by cmd/keelson/bootstrap). Damaged files are moved aside first (heal.go).
//
// # A member with data
//
//	the peers                        the location             the member
//	its cluster has removed it       anything                 stops for good
//	its cluster has a leader         anything                 starts
//	another cluster has its place    anything                 waits (rivals.go)
//	anything                         has a successor          waits
//	none has the stored writes       has later writes         waits
//	anything                         anything else, or fails  starts
//
// The peers count with --auto-join or --snapshot-log-interval, and the location only with the latter. Without both, a
// member with data starts. A cluster that has served after the other one began has kept running, and neither that one
// nor its backups stop it (served.go). A clone stops nobody.
//
// What always holds:
//   - Of two clusters that see each other or one location, at most one begins to accept writes. The exceptions are a
//     clone, and a restored copy that has only the location in common with a cluster that runs.
//   - A location that does not answer delays a member with data by lookLimit at most. Nothing stops a member that runs.
//   - A member that waits has written nothing to its log, holds a lock on its directory, and tells its Reason at Path.
package start
