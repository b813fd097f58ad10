// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"bytes"
	"io"
	"slices"
	"sync/atomic"
	"testing"
)

// TestSyncWhileCopied wants the -wal file to be synced, and the database file to stay as it is. The checkpoint after
// the copy must not rely on the undo file, with which a loss of power could take the synced rows back.
func TestSyncWhileCopied(t *testing.T) {
	o := rareCheckpoints(t)
	var copying atomic.Bool
	var steps []step
	o.BeingCopied = copying.Load
	o.afterStep = func(s step) { steps = append(steps, s) }
	db := open(t, o)
	content := func() []byte {
		data, err := io.ReadAll(io.NewSectionReader(db.file, 0, 1<<30))
		must(t, err)
		return data
	}
	before := content()
	copying.Store(true)
	steps = nil
	must(t, db.Write(batchOf(1, 100)))
	must(t, db.Sync(t.Context()))
	if !slices.Equal(steps, []step{stepSealed}) || !bytes.Equal(before, content()) {
		t.Errorf("the file has changed, or the steps are wrong: %v", steps)
	}
	copying.Store(false)
	must(t, db.Sync(t.Context()))
	if slices.Contains(steps, stepSaved) || db.Stats().DurableIndex != 100 {
		t.Errorf("entry %d is durable after the steps %v", db.Stats().DurableIndex, steps)
	}
}

// TestCheckpointAfterCopy wants a checkpoint that was put off to follow the copy, also if nothing is written any more.
func TestCheckpointAfterCopy(t *testing.T) {
	o := rareCheckpoints(t)
	o.CheckpointBytes = 100_000
	var asked atomic.Int64
	var copying atomic.Bool
	o.BeingCopied = func() bool { return copying.Load() && asked.Add(1) < 3 }
	db := open(t, o)
	copying.Store(true)
	must(t, db.Write(batchOf(1, 100)))
	eventually(t, "the checkpoint", func() bool { return db.Stats().DurableIndex == 100 })
}
