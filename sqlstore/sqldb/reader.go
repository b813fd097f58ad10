// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"fmt"
	"hash/crc32"

	"keelson.io/keelson/sqlstore/sqldb/delta"
	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// The columns of a Row and of a RowMeta, and their table.
const (
	leadColumns = "seq, revision, sub, key, create_revision, version, lease, "
	rowsFrom    = leadColumns + "value, time, base, size, checksum, pieces FROM stored"
	metasFrom   = leadColumns + "coalesce(size, length(value)) FROM stored"
)

// The places of the columns in rowsFrom, and in the table, from the value on.
const (
	colValue = iota + 7
	colTime
	colBase
	colSize
	colChecksum
	colPieces
)

// layout is rowsFrom and metasFrom for some version of the schema. Only Open upgrades a file: snapshots of older
// releases are read as they are.
type layout struct{ rows, metas string }

func layoutOf(c *sqlite.Conn) (layout, error) {
	const oldMetas = leadColumns + "length(value) FROM history"
	version, err := c.Int("PRAGMA user_version")
	switch {
	case version < 3:
		return layout{leadColumns + "value, NULL, NULL, NULL, NULL FROM history", oldMetas}, err
	case version < 4:
		return layout{leadColumns + "value, time, NULL, NULL, NULL FROM history", oldMetas}, err
	}
	return layout{rowsFrom, metasFrom}, err
}

// copyBaseBytes bounds the bases that a copy or a view keeps while it is open. A base that is not among them costs as
// much as a whole row.
const copyBaseBytes = 2 << 20

// reader is a connection that gives rows with their whole values.
//
// It keeps bases from one transaction to the next. That is safe, because a connection never goes back to an older
// state, no id is used twice, and an older copy of a base decodes all later rows: see package delta.
type reader struct {
	*sqlite.Conn
	bases baseCache[[]byte]
	value []byte // of the last row that has a base
	sums  checksummer
}

func newReader(c *sqlite.Conn) *reader {
	return &reader{Conn: c, bases: baseCache[[]byte]{limit: copyBaseBytes}}
}

// leadOf makes a Row without value and time of leadColumns, which the value follows. Its key is valid as long as c.
func leadOf(c *sqlite.Row) Row {
	return Row{
		Seq: c.Int(0), Revision: c.Int(1), Sub: c.Int(2), Key: c.Bytes(3),
		CreateRevision: c.Int(4), Version: c.Int(5), Lease: c.Int(6), Tombstone: c.Null(colValue),
	}
}

// rowOf makes a Row of rowsFrom, and checks it. Its bytes are valid as long as c.
func (rd *reader) rowOf(c *sqlite.Row) (Row, error) {
	var r storedRow
	if err := rd.check(c, &r); err != nil {
		return Row{}, err
	}
	return rd.whole(c, &r)
}

// whole returns a row that check has read from c, with its whole value.
func (rd *reader) whole(c *sqlite.Row, r *storedRow) (Row, error) {
	if r.base == 0 {
		return r.Row, nil
	}
	base, ok := rd.bases.get(r.base)
	if !ok {
		var err error
		if base, err = readBase(rd.Conn, r.base, rd.bases.reuse()); err != nil {
			return Row{}, err
		}
		rd.bases.put(r.base, base, cap(base))
	}
	d := delta.Delta{Pieces: c.TextBytes(colPieces), Own: r.Value}
	value, err := d.Append(rd.value[:0], base, r.ValueSize)
	rd.value = value
	if err != nil || crc32.Checksum(value, castagnoli) != r.ValueSum {
		rd.bases.drop(r.base) // the next read from the disk may be right
		return Row{}, badRow(&r.Row, fmt.Sprintf("its value, rebuilt from base %d, does not match its checksum", r.base))
	}
	row := r.Row
	row.Value = value
	return row, nil
}

const selectBase = "SELECT bytes FROM base WHERE id = ?"

// readBase returns a copy of a base, in the memory of buf if that has room. It is empty if no base has this id.
func readBase(c *sqlite.Conn, id int64, buf []byte) ([]byte, error) {
	buf = buf[:0]
	err := c.Each(selectBase, func(r *sqlite.Row) error {
		buf = append(buf, r.Bytes(0)...)
		return nil
	}, id)
	return buf, err
}
