// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"maps"
	"slices"
	"time"

	"keelson.io/keelson/internal/fsutil"
)

// quickPiece is a time for which a sync of the raft log may well wait.
const quickPiece = 50 * time.Millisecond

// writeBack hands the disk the pages that a checkpoint has copied, in pieces between which the raft log can sync. The
// sync of the file writes the last one.
//
// Each piece costs the disk's latency once more. So they grow while they are quick, and while large writes wait for
// this checkpoint.
func (db *DB) writeBack(wal walContent) error {
	pages := slices.Sorted(maps.Keys(wal.pages))
	piece := int(fsutil.PieceBytes / db.pageSize)
	for first := true; len(pages) > piece; first = false {
		start := db.opts.Clock.Now()
		// This waits for the piece before. Pages are numbered from 1.
		if err := fsutil.WriteBack(db.file, int64(pages[piece-1])*db.pageSize); err != nil {
			return unsynced(err)
		}
		pages = pages[piece:]
		quick := !first && db.opts.Clock.Since(start) < quickPiece
		if quick || db.Overloaded() {
			piece *= 2
		}
	}
	return nil
}
