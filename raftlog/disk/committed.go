// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"bytes"
	"slices"
	"sync"

	"go.etcd.io/raft/v3/raftpb"
)

// maxCursors is the number of readers that can continue without searching their segment again.
const maxCursors = 8

// cursors are those of the last calls of ReadCommitted, oldest first.
type cursors struct {
	mu  sync.Mutex
	all []*Cursor
}

// take removes and returns the cursor before an entry, or nil.
func (c *cursors) take(next uint64) *Cursor {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, cursor := range c.all {
		if cursor.next == next {
			c.all = slices.Delete(c.all, i, i+1)
			return cursor
		}
	}
	return nil
}

func (c *cursors) put(cursor *Cursor) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all = append(c.all[max(len(c.all)+1-maxCursors, 0):], cursor)
}

// ReadCommitted returns the entries from first to last, which must be committed and saved. term is that of the last.
// closing is Cursor.Closing. ReadCommitted may run beside any method. Errors as Cursor.Read's.
func (w *WAL) ReadCommitted(first, last, term uint64, closing func(path string)) ([]*raftpb.Entry, error) {
	if cursor := w.cursors.take(first); cursor != nil {
		// This fails if the cursor is at the end of a segment that was purged.
		if entries, err := w.readAt(cursor, last, term, closing); err == nil {
			return entries, nil
		}
	}
	return w.readAt(NewCursor(w.opts.WALDir, first), last, term, closing)
}

func (w *WAL) readAt(cursor *Cursor, last, term uint64, closing func(path string)) ([]*raftpb.Entry, error) {
	cursor.Closing = closing
	var entries []*raftpb.Entry
	err := cursor.Read(last, term, func(e Committed) bool {
		entries = append(entries, &raftpb.Entry{
			Index: new(e.Index), Term: new(e.Term), Type: raftpb.EntryType(e.Type).Enum(), Data: bytes.Clone(e.Data),
		})
		return true
	})
	if err == nil {
		w.cursors.put(cursor)
	}
	return entries, err
}
