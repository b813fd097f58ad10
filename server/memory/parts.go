// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package memory

// Parts are the bounds of the parts of a member, in bytes.
type Parts struct {
	Values  int64 // that SQLite has, too, and that clients may read again
	Bases   int64 // from which similar values store their difference
	Reads   int64 // responses that clients have not received yet
	Watches int64 // events that clients have not received yet
	Rows    int64 // that SQLite has not written yet
	Entries int64 // of the log, for members that are behind
	// Backlog takes the place of Entries while a member is sent the whole store, or while the store writes too slowly.
	Backlog int64
}

// Divide divides a budget in bytes. More than a part's maximum would not make a member faster.
func Divide(budget int64) Parts {
	return Parts{
		Values:  min(budget/8, 64<<20),
		Bases:   min(budget/64, 2<<20),
		Reads:   min(budget/4, 1<<30),
		Watches: min(budget/8, 256<<20),
		Rows:    min(budget/16, 64<<20),
		Entries: min(budget/16, 64<<20),
		Backlog: min(budget/4, 512<<20),
	}
}
