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
//	the member and its cluster      the peers, or the location                         the member
//	anything                        its cluster has a leader                           starts
//	anything                        its own quorum has removed it                      stops for good
//	has never served                its parent has gone on, or another one has served  waits
//	has served, and not gone on     a successor has served                             waits
//	is overruled, or of etcdutl     the backups have higher revisions                  waits
//	it or a peer has never served   that peer is about to serve                        waits until that is decided
//	lacks stored writes             no peer has them                                   waits
//	anything                        anything else, or a failure                        starts
//
// rivals.go has these rules. The peers count with --auto-join or --snapshot-log-interval, and the location only with
// the latter. Without both, a member with data starts. A clone stops nobody. A Decision has the Ways that a person can
// take, and cures.go makes their text. A member that has started, and has no leader, ends if a peer refuses it as
// removed, as an etcd does. It goes on if its cluster is known to have gone on beside that peer (afterRefusal).
//
// # The records
//
//	has served      the log has an entry of a leader, whom only a quorum elects; or a timeline has a snapshot
//	is a successor  its Descent says so. Among peers, it has the higher revision, which each way to go on raises
//	has gone on     the stored log is beyond the end that the successor's command has recorded (catalog.Succeed), as
//	                its backups or its members tell; or a leader has seen the successor, and committed an entry that
//	                names it (ship.RecordBeside)
//	was seen        a member that waits keeps in a file what its peers have shown it (records.go)
//
// No clock decides, except for the time that older releases have left in keelson.served.
//
// What always holds, an earlier rule first. TestSearch tries all short sequences of events against it:
//  1. A reason that advises to give data up shows both sides, and its commands name what they mean.
//  2. A directory that has never served stops nobody. A member whose own cluster has a leader starts.
//  3. Old members wait for a successor that has served, if they see it, unless their own cluster has gone on.
//  4. If both have served, both go on, and "latest" is refused until a person chooses.
//  5. A directory that begins, or is overruled, uses no revision again that the backups show.
//
// A location that does not answer delays a member with data by lookLimit at most. Nothing stops a member that has a
// leader. One that waits has written nothing to its log, holds a lock on its directory, and tells its Reason at Path.
package start
