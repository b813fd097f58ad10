// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	sqlite3 "modernc.org/sqlite/lib"

	"keelson.io/keelson/internal/space"
)

// # The space of a checkpoint
//
// A checkpoint writes the new pages into the database file before it can empty the -wal file, so for a moment they take
// space twice. An ordinary -wal file is small beside the free space that a disk should have. But while somebody reads
// an old state, or copies the files, it grows, and may fill the disk. Then only a checkpoint can free space, and it
// must not need any. So while the -wal file is kept, or the disk is short already, a transaction that makes the
// database larger reserves the space for that in the database file.

// walIsKept says whether a -wal file of a size is kept for somebody. Otherwise a checkpoint empties it after the
// transaction that makes it exceed CheckpointBytes.
func (db *DB) walIsKept(wal int64) bool { return wal > 2*db.opts.CheckpointBytes }

// paused says whether deletions and vacuums wait, because they would take space and free none: a reader keeps the -wal
// file on a disk that is short.
func (db *DB) paused() bool { return db.walIsKept(db.walBytes) && db.opts.DiskShort() }

// reserve reserves the space that a database of a size takes in its file, if the -wal file is kept or the disk is
// short. Errors: fullError.
func (db *DB) reserve(size int64) error {
	if !db.walIsKept(db.walBytes) && !db.opts.DiskShort() {
		return nil
	}
	return db.reserveAlways(size)
}

// reserveAlways is reserve in any state of the -wal file and the disk.
func (db *DB) reserveAlways(size int64) error {
	if size <= db.reserved {
		return nil
	}
	info, err := db.file.Stat()
	if err == nil && size > info.Size() {
		err = allocate(db.file, info.Size(), size-info.Size())
	}
	switch {
	case err == nil:
		db.reserved = size
	case space.IsFull(err):
		return fullError{err}
	}
	return nil // some file systems can't reserve space
}

// fullError is an error of a full disk that is handled as SQLite's.
type fullError struct{ error }

func (fullError) Code() int { return sqlite3.SQLITE_FULL }

func (e fullError) Unwrap() error { return e.error }
