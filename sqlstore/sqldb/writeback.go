// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"maps"
	"slices"
	"time"

	"keelson.io/keelson/internal/fsutil"
)

const (
	// quickPiece is how long the disk should take for a piece. A client's write waits for about four pieces, because it
	// may have to wait for two syncs of the raft log, and each sync for two pieces.
	quickPiece = 8 * time.Millisecond
	// leastPiece is the smallest number of pages in a piece. Scattered pages cost a cloud volume one request each, so
	// at 3000 IOPS they take 5 ms.
	leastPiece = 16
)

// writeBack hands the disk the pages that a checkpoint has copied, in pieces between which the raft log can sync. The
// sync of the file writes the last one.
//
// Each piece costs the disk's latency once more. So they grow while they are quick, and while large writes wait for
// this checkpoint.
func (db *DB) writeBack(wal walContent) error {
	pages := slices.Sorted(maps.Keys(wal.pages))
	piece := leastPiece
	for first := true; len(pages) > piece; first = false {
		start := db.opts.Clock.Now()
		// This waits for the piece before. Pages are numbered from 1.
		if err := fsutil.WriteBack(db.file, int64(pages[piece-1])*db.pageSize); err != nil {
			return unsynced(err)
		}
		pages = pages[piece:]
		took := db.opts.Clock.Since(start)
		isQuick := !first && took < quickPiece/2
		if isQuick || db.Overloaded() {
			piece *= 2
		} else if took > quickPiece {
			piece = max(piece/2, leastPiece)
		}
	}
	return nil
}
