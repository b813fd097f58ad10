// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"bytes"

	"go.etcd.io/raft/v3/raftpb"
)

// ReadCommitted returns the entries from first to last, which must be committed and saved. term is that of the last.
// closing is Cursor.Closing. ReadCommitted may run beside any method. Errors as Cursor.Read's.
func (w *WAL) ReadCommitted(first, last, term uint64, closing func(path string)) ([]*raftpb.Entry, error) {
	cursor := NewCursor(w.opts.WALDir, first)
	cursor.Closing = closing
	var entries []*raftpb.Entry
	err := cursor.Read(last, term, func(e Committed) bool {
		entries = append(entries, &raftpb.Entry{
			Index: new(e.Index), Term: new(e.Term), Type: raftpb.EntryType(e.Type).Enum(), Data: bytes.Clone(e.Data),
		})
		return true
	})
	return entries, err
}
