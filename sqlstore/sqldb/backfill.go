// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"encoding/binary"
	"slices"

	"go.uber.org/zap"

	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// # Checksums for the rows of older releases
//
// Only the sum of all rows can tell that such a row is sound, and only at the end of a scrub. A checksum from a later
// read could approve bytes that have changed meanwhile. So the scrub remembers the checksums of the bytes that it sums
// up, in 16 bytes for each row, and these are written. After an interruption, the next scrub does the rest.

// rowChecksum is the checksum that a row lacks.
type rowChecksum struct {
	seq int64
	sum uint32
}

// HasChecksums says whether all rows have a checksum. Otherwise Scrub adds them.
func (db *DB) HasChecksums() bool { return db.checksummed.Load() }

// backfillSlice writes some checksums and takes them from the list. It returns errPageFull if more are left. It leaves
// them to the next scrub if there is no space, or no sum that has verified them.
func (db *DB) backfillSlice(missing *[]rowChecksum) error {
	if db.sum.unknown || db.noSpaceToErase() {
		return nil
	}
	if db.walIsKept(db.walBytes) {
		return errPageFull // each changed page would stay in the -wal file
	}
	left := *missing
	start := db.opts.Clock.Now()
	err := db.transact(func() error {
		db.sweepFree() // a row that grows may move, and leave a copy
		rows := &reader{Conn: db.w}
		untrimmed := len(db.sum.untrimmed)
		bytes := 0
		for len(left) > 0 {
			size, err := addChecksum(rows, left[0])
			if err != nil {
				return err
			}
			left = left[1:]
			bytes += size
			late := db.opts.Clock.Since(start) >= sliceTime
			if late || bytes >= sliceBytes {
				break
			}
		}
		db.sum.untrimmed = db.sum.untrimmed[:untrimmed] // no base has lost a row
		db.sum.checksummed = len(left) == 0
		return nil
	})
	if err != nil {
		return err
	}
	*missing = left
	if len(left) > 0 {
		return errPageFull
	}
	db.checksummed.Store(true)
	db.opts.Logger.Info("all rows of the store have a checksum", zap.String("path", db.opts.Path))
	return nil
}

// addChecksum writes the checksum of a row, unless a compaction has deleted that. It returns about the row's size.
func addChecksum(rows *reader, verified rowChecksum) (bytes int, err error) {
	update := "UPDATE stored SET checksum = ? WHERE seq = ?"
	argument := any(signed(verified.sum))
	err = rows.Each(selectRow, func(c *sqlite.Row) error {
		var r storedRow
		if err := rows.check(c, &r); err != nil {
			return err
		}
		bytes = len(r.Key) + len(r.Value)
		if r.base != 0 {
			update = "UPDATE stored SET value = ? WHERE seq = ?"
			argument = binary.BigEndian.AppendUint32(slices.Clone(r.Value), verified.sum)
		}
		return nil
	}, verified.seq)
	if err != nil {
		return 0, err
	}
	return bytes, rows.Exec(update, argument, verified.seq)
}
