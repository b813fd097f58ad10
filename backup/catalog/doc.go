// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package catalog says what a backup location has, and what a restore must read to reach a point in time. Restores,
// readers of objects, the standby, a leader and a member without data all ask it, so they all get the same answer.
//
//	Read, ReadRecent   list a location (catalog.go)
//	Timelines          the tree of its timelines, each with its parent and its cause (tree.go)
//	Latest             the timeline that "latest" means (latest.go)
//	Highest            the highest revision that clients may have seen (catalog.go)
//	Moment             the target of a restore: an entry, a revision, a time, or "latest" (moment.go)
//	Plan               the snapshots and the WAL entries that lead to a Moment (plan.go; clock.go for a time)
//	Succeed, Begin     record where the timelines end that a new store takes over from (succeed.go)
//	Successors, Ahead  what the location has beyond a member's data directory (member.go)
//	Side               what an operator must know to choose a side of a split brain (side.go)
//	AwaitStopped       whether the old cluster still runs, for a command (running.go)
//	LeftOut            the archived writes that a restore leaves out (leftout.go)
//	Lag                a follower's note that the leader stores the backups elsewhere (lag.go)
//
// What always holds:
//   - A target is reached exactly, or the error names the nearest ones that can be.
//   - "latest" is refused if the location shows that later writes were backed up, here or elsewhere.
//   - No clone is chosen, and no side of a split brain, unless the caller names its timeline.
//   - The package writes nothing but a Lag, and needs a private key only to resolve a time.
package catalog
