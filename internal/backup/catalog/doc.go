// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package catalog says what a backup location has, and what a restore must read to reach a moment. Restores, readers
// of objects, the standby, a leader and a member without data all ask it, so they all get the same answer.
//
//	Read, ReadRecent   list a location (catalog.go)
//	Timelines          the tree of its timelines, each with its parent and its cause (tree.go)
//	Latest             the timeline that "latest" means (latest.go)
//	Highest            the highest revision that clients may have seen (catalog.go)
//	Plan               the snapshots and the entries of a moment (plan.go), also of a time (clock.go)
//	Succeed, Begin     record where the timelines end that a new store takes over from (succeed.go)
//	Successors, Ahead  what the location has beyond a member's directory (member.go)
//	Side               what a person must know to choose between two clusters (side.go)
//	AwaitStopped       whether the old cluster still runs, for a command (running.go)
//	LeftOut            the stored writes that a moment lacks (leftout.go)
//	Lag                a follower's note that the leader stores the backups elsewhere (lag.go)
//
// What always holds:
//   - A moment is reached exactly, or the error names the nearest ones that can be.
//   - No clone is chosen, and no side of a fork, unless the caller names its timeline.
//   - The package writes nothing but a Lag, and needs a private key only to resolve a time.
package catalog
