// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"sync/atomic"
)

// state says what a Store does with its file.
type state int

const (
	// absent: nothing is kept, and no file takes space. The retention is 0, the file could not be made again after its
	// deletion, or the Store is closed.
	absent state = iota
	// suspended: nothing is kept because of an error, until the next start. The file is still there, and is deleted if
	// the disk is full.
	suspended
	// keeping: the file is open.
	keeping
	// reopened: SQLite has reported corruption, but a check has found none, so the file is open again. The next such
	// report deletes it: a part of it may stay unreadable.
	reopened
)

// keeps says whether the file is open.
func (s state) keeps() bool { return s == keeping || s == reopened }

// gap is a revision before which versions are missing because a write has failed. The Store knows it until the next
// write has recorded it in the file.
type gap struct{ revision atomic.Int64 }

// note notes that versions before a revision are missing.
func (g *gap) note(revision int64) { g.revision.Store(revision) }

// unrecorded returns the revision, or 0 if the file knows of all gaps.
func (g *gap) unrecorded() int64 { return g.revision.Load() }

// recorded notes that the file knows of a revision. A later gap stays.
func (g *gap) recorded(revision int64) { g.revision.CompareAndSwap(revision, 0) }
