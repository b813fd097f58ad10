// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// Layout of SQLite's -wal file, see https://www.sqlite.org/fileformat.html#walformat.
// All numbers are big-endian.
const (
	walHeaderSize   = 32
	walFrameHeader  = 24
	walFrameOffPage = 0 // in a frame's header: number of the page
	walFrameOffSize = 4 // pages of the database after this commit; 0: not the end of one
)

// walContent describes the changes that a checkpoint of a -wal file makes to the database file.
type walContent struct {
	// pages holds the numbers of the pages that it may write: those of committed transactions.
	pages map[uint32]bool
	// size is the size of the database after the checkpoint, in pages.
	size uint32
	// frames is the number of committed frames.
	frames int64
}

// readWAL returns the changes that a checkpoint would make. SQLite tells the number of committed frames. The file does
// not: a failed transaction may have left frames at its end, even one that marks a commit.
func (db *DB) readWAL() (walContent, error) { return db.readWALAfter(0) }

// readWALAfter is readWAL without the first frames.
func (db *DB) readWALAfter(skipped int64) (walContent, error) {
	var frames int64
	err := db.w.Each("PRAGMA wal_checkpoint(NOOP)", func(r *sqlite.Row) error {
		frames = r.Int(1)
		return nil
	})
	if err != nil || frames <= skipped {
		return walContent{frames: frames}, err
	}
	return readFrames(db.opts.Path+"-wal", db.pageSize, skipped, frames)
}

// readFrames reads the headers of the first frames of a -wal file, but for the skipped ones. The last of them must end
// a commit.
func readFrames(path string, pageSize, skipped, frames int64) (w walContent, err error) {
	f, err := os.Open(path)
	if err != nil {
		return w, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	w.pages, w.frames = map[uint32]bool{}, frames
	var frame [walFrameHeader]byte
	for i := skipped; i < frames; i++ {
		if _, err := f.ReadAt(frame[:], walHeaderSize+i*(walFrameHeader+pageSize)); err != nil {
			return w, fmt.Errorf("frame %d of %d: %w", i+1, frames, err)
		}
		w.pages[binary.BigEndian.Uint32(frame[walFrameOffPage:])] = true
	}
	if w.size = binary.BigEndian.Uint32(frame[walFrameOffSize:]); w.size == 0 {
		return w, fmt.Errorf("%w: frame %d of the -wal file does not end a commit", ErrCorrupt, frames)
	}
	return w, nil
}

// freeLeaves returns the free pages of the database file whose content is unused. db must be in a consistent state.
func freeLeaves(db io.ReaderAt, pageSize int64) (map[uint32]bool, error) {
	free := map[uint32]bool{}
	var header [headerSize]byte
	if _, err := db.ReadAt(header[:], 0); err != nil {
		return nil, err
	}
	trunk := binary.BigEndian.Uint32(header[offFirstFree:])
	count := binary.BigEndian.Uint32(header[offFreeCount:])
	page := make([]byte, pageSize)
	for trunk != 0 && uint32(len(free)) <= count {
		if _, err := db.ReadAt(page, int64(trunk-1)*pageSize); err != nil {
			return nil, fmt.Errorf("freelist page %d: %w", trunk, err)
		}
		n := binary.BigEndian.Uint32(page[4:])
		if int64(n) > pageSize/4-2 {
			return nil, fmt.Errorf("%w: freelist page %d says it lists %d pages", ErrCorrupt, trunk, n)
		}
		for i := range n {
			free[binary.BigEndian.Uint32(page[8+4*i:])] = true
		}
		trunk = binary.BigEndian.Uint32(page)
	}
	return free, nil
}
