// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"unsafe"

	"keelson.io/keelson/sqlstore/sqldb/delta"
	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// # The checksum of a row
//
// Each row has a CRC-32C of its key, its numbers, its time, and the size and the CRC-32C of its value. Each read checks
// it. The checksum is in one of two places:
//
//   - A row with a whole value has it in the column "checksum".
//   - In a row with a base, that column is the value's. The row's checksum is in the last four bytes of "value", to
//     which no piece refers.
//
// A row that an older release wrote has none until backfill.go adds it.

// checksumBytes is the size of a checksum at the end of "value".
const checksumBytes = 4

// RowError says that a row is not what was written. Its text lacks the key, which the client may not be allowed to see.
type RowError struct {
	Seq int64
	// Key is as it was read, and may be the corrupt part.
	Key string
	why string
}

// Error implements error.
func (e *RowError) Error() string { return fmt.Sprintf("row %d is corrupt: %s", e.Seq, e.why) }

func badRow(r *Row, why string) error { return &RowError{Seq: r.Seq, Key: string(r.Key), why: why} }

func isBadRow(err error) bool {
	_, bad := errors.AsType[*RowError](err)
	return bad
}

// checksummer computes checksums without allocations.
type checksummer struct{ buf [64]byte }

// ofMeta returns the checksum of what Load delivers of a row.
func (c *checksummer) ofMeta(m *RowMeta) uint32 {
	size := m.ValueSize
	if m.Tombstone {
		size = -1
	}
	b := c.buf[:0]
	for _, n := range [...]int64{m.Seq, m.Revision, m.Sub, m.CreateRevision, m.Version, m.Lease, size} {
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	key := unsafe.Slice(unsafe.StringData(m.Key), len(m.Key))
	return crc32.Update(crc32.Checksum(b, castagnoli), castagnoli, key)
}

// ofRow returns the checksum of a row.
func (c *checksummer) ofRow(r *RowSum) uint32 {
	meta := r.meta(r.ValueSize)
	sum := c.ofMeta(&meta)
	b := binary.BigEndian.AppendUint64(c.buf[:0], uint64(r.Time))
	b = binary.BigEndian.AppendUint32(b, r.ValueSum)
	return crc32.Update(sum, castagnoli, b)
}

// meta returns a RowMeta that shares the memory of the key.
func (r *Row) meta(valueSize int) RowMeta {
	return RowMeta{
		Seq: r.Seq, Revision: r.Revision, Sub: r.Sub, Key: stringOf(r.Key),
		CreateRevision: r.CreateRevision, Version: r.Version, Lease: r.Lease,
		Tombstone: r.Tombstone, ValueSize: int64(valueSize),
	}
}

// signed gives a checksum a sign, so that SQLite stores it in four bytes.
func signed(sum uint32) int64 { return int64(int32(sum)) }

// storedRow is a row as its table has it. If it has a base, Value has only the bytes that the base lacks.
type storedRow struct {
	RowSum
	base        int64  // 0: none
	checksum    uint32 // of what was read
	hasChecksum bool
}

// check reads the columns of rowsFrom into r, and compares them with the row's checksum. It does not compute a shared
// value. The bytes of r are valid as long as c.
func (rd *reader) check(c *sqlite.Row, r *storedRow) error {
	*r = storedRow{RowSum: RowSum{Row: leadOf(c)}}
	if !r.Tombstone {
		r.Value = notNil(c.Bytes(colValue))
	}
	if !c.Null(colTime) { // otherwise it is unknown
		r.Time = c.Int(colTime)
	}
	if !c.Null(colBase) {
		return rd.checkShared(c, r)
	}
	r.ValueSize = len(r.Value)
	r.ValueSum = crc32.Checksum(r.Value, castagnoli)
	r.checksum = rd.sums.ofRow(&r.RowSum)
	r.hasChecksum = !c.Null(colChecksum)
	if r.hasChecksum && c.Int(colChecksum) != signed(r.checksum) {
		return badRow(&r.Row, "it does not match its checksum")
	}
	return c.Err()
}

// checkShared is the part of check for a row with a base.
func (rd *reader) checkShared(c *sqlite.Row, r *storedRow) error {
	r.base = c.Int(colBase)
	r.ValueSize = int(c.Int(colSize))
	r.ValueSum = uint32(c.Int(colChecksum))
	if r.base == 0 || c.Err() != nil {
		return badRow(&r.Row, "the reference to its base value is invalid")
	}
	r.checksum = rd.sums.ofRow(&r.RowSum)
	end := len(r.Value) - checksumBytes
	r.hasChecksum = end >= 0 && binary.BigEndian.Uint32(r.Value[end:]) == r.checksum
	if r.hasChecksum {
		return nil
	}
	length, err := rd.baseLength(r.base)
	if err != nil {
		return err
	}
	difference := delta.Delta{Pieces: c.TextBytes(colPieces), Own: r.Value}
	if difference.Spare(length) != 0 {
		return badRow(&r.Row, "it does not match its checksum")
	}
	return c.Err()
}

// baseLength returns the size of a base without reading its bytes.
func (rd *reader) baseLength(id int64) (int, error) {
	if base, ok := rd.bases.get(id); ok {
		return len(base), nil
	}
	length, err := rd.Int("SELECT coalesce(length(bytes), 0) FROM base WHERE id = ?", id)
	return int(length), err
}

// follows refuses a row that a scan has delivered although it is before the sequence number next. Only a corrupt tree
// does that, and the scan might never end.
func follows(r *Row, next int64) error {
	if r.Seq < next {
		return badRow(r, "it is out of order")
	}
	return nil
}
