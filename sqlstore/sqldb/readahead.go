// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"context"
	"io"
	"os"

	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// Preload reads the database file into the kernel's cache, if it is no larger than Options.PreloadBytes. It is for a
// caller that is about to read all rows, and needs no transaction.
func (db *DB) Preload(ctx context.Context) {
	preload(ctx, pacedReader{db.file}, db.opts.PreloadBytes)
}

// statReader is what preload needs of a file.
type statReader interface {
	io.ReaderAt
	Stat() (os.FileInfo, error)
}

// pacedReader asks the disk for exactly what is read. The kernel would request many MB ahead, and a sync of the WAL
// would wait for all of them. It does not read ahead of pages that it finds in its cache.
type pacedReader struct{ *os.File }

// ReadAt implements io.ReaderAt.
func (r pacedReader) ReadAt(p []byte, at int64) (int, error) {
	willNeed(int(r.Fd()), at, int64(len(p)))
	return r.File.ReadAt(p, at)
}

// preload reads a file of up to limit bytes into the kernel's cache. The rows of a store that has been written for a
// while lie all over its file, so the start and the first lists would wait for the disk page by page. An error ends it,
// and is left to the reader of that page.
func preload(ctx context.Context, f statReader, limit int64) {
	info, err := f.Stat()
	if err != nil || info.Size() > limit {
		return
	}
	buf := make([]byte, fsutil.PieceBytes)
	for at := int64(0); err == nil && ctx.Err() == nil; at += int64(len(buf)) {
		_, err = f.ReadAt(buf, at)
	}
}

const (
	// blockBytes is what Linux reads ahead by default. A cloud volume counts that as one read.
	blockBytes = 128 << 10
	// blocksAhead is the number of blocks that are requested before SQLite needs them.
	blocksAhead = 2
	// recentBlocks bounds the blocks whose reads are remembered.
	recentBlocks = 64
)

// readAheadBackwards reads ahead for a connection that walks a tree from its last row to its first, until stop is
// called. The kernel does so only forwards, and would read each page alone, even from a file that is in perfect order.
func readAheadBackwards(c *sqlite.Conn) (stop func()) {
	recent := blockReads{}
	return c.OnRead(func(fd int, offset, size int64) {
		block := offset / blockBytes
		if !recent.fills(block, size) {
			return
		}
		for below := block - 1; below >= max(block-blocksAhead, 0); below-- {
			willNeed(fd, below*blockBytes, blockBytes)
		}
	})
}

// blockReads has the bytes that were recently read of each block of a file.
type blockReads map[int64]int64

// fills notes a read, and says whether it completes half of a block, and of the block above. Only then are
// the rows in the order of the file. Around scattered rows, reading ahead would waste the volume's throughput.
func (r blockReads) fills(block, size int64) bool {
	if len(r) >= recentBlocks {
		clear(r)
	}
	const half = blockBytes / 2
	before := r[block]
	r[block] += size
	return before < half && r[block] >= half && r[block+1] >= half
}
