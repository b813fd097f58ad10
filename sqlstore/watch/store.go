// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package watch

import (
	"context"

	"keelson.io/keelson/sqlstore/mvcc"
)

// Store is what a Hub needs of the store behind it.
type Store interface {
	// View returns the newest published state, without blocking.
	View() *mvcc.View
	// Cached returns the encoded KeyValue of a write if it is in memory, and nil otherwise.
	Cached(m *mvcc.Meta) []byte
	// Values returns the encoded KeyValue of each write, nil if a compaction has deleted its row.
	Values(ctx context.Context, writes []mvcc.Pair) ([][]byte, error)
	// Page reads a page of history from SQLite, from a position on and below revision end. All these revisions must be
	// committed. A page consists of whole revisions. It has the events that wants selects, without Prev. Only the last
	// revision may exceed room, in bytes. A compaction may have deleted rows of the page while it was read.
	Page(ctx context.Context, from Position, end, room int64, wants func(key string, deleted bool) bool) (Page, error)
}

// Position is the beginning of a revision in the history.
type Position struct {
	Revision int64
	Row      int64 // the revision's first row; 0: not known
	Restores int   // of the view when Row was read: after a restore, rows may have other numbers
}

// Page is a run of whole revisions.
type Page struct {
	Events []Event
	Next   Position // where the next page begins
}
