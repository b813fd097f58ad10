// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"testing"
	"time"
)

// sameSize returns a batch of n rows of 2 KB from sequence number from on. They share no base.
func sameSize(from int64, n int) *Batch {
	b := &Batch{AppliedIndex: uint64(from) + uint64(n) - 1, AppliedTerm: 1}
	for seq := from; seq < from+int64(n); seq++ {
		b.Rows = append(b.Rows, Row{Seq: seq, Revision: seq + 1, CreateRevision: 2, Version: seq, Key: []byte("/registry/secrets/a/b"), Value: make([]byte, 2000)})
	}
	return b
}

// churn writes rows and, after a checkpoint, deletes every second one. The next checkpoint then changes almost all
// pages, as the first one after a long copy does. It returns the next row.
func churn(t *testing.T, db *DB) (next int64) {
	t.Helper()
	const rows = 10_000
	must(t, db.Write(sameSize(1, rows)))
	_, err := db.Persist(t.Context())
	must(t, err)
	var gone []int64
	for seq := int64(1); seq <= rows; seq += 2 {
		gone = append(gone, seq)
	}
	must(t, db.Delete(t.Context(), gone))
	return rows + 1
}

// rareCheckpoints returns options with which only Persist begins a checkpoint.
func rareCheckpoints(t *testing.T) Options {
	o := testOptions(t)
	o.CheckpointBytes, o.CheckpointEvery = 1<<30, time.Hour
	return o
}

// TestUndoFileShrinks saves many pages for a checkpoint. Their space must be free afterwards.
func TestUndoFileShrinks(t *testing.T) {
	o := rareCheckpoints(t)
	most := int64(0)
	o.afterStep = func(s step) {
		if s == stepSaved {
			size, err := fileSize(undoPath(o.Path))
			must(t, err)
			most = max(most, size)
		}
	}
	db := open(t, o)
	churn(t, db)
	_, err := db.Persist(t.Context())
	must(t, err)
	if size, err := fileSize(undoPath(o.Path)); err != nil || size > undoHeaderSize || most <= DefaultCheckpointBytes {
		t.Errorf("the undo file had %d bytes, and has %d after the checkpoint: %v", most, size, err)
	}
}
