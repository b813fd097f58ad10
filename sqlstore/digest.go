// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"hash/crc32"
	"slices"
	"sort"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"

	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/sqlstore/wire"
)

// A CRC is linear: that of two texts, one after the other, follows from their CRCs and the length of the second. So a
// hash needs no value that has a checksum, and no row that was read or written since the start.

// digest is what a hash needs of a row: the size and the CRC-32C of the bytes that RowHash.Add hashes.
type digest struct {
	seq       int64
	size, sum uint32
}

// valueTag begins the value in an encoded KeyValue.
const valueTag = 5<<3 | byte(protowire.BytesType)

// digester makes digests. Its memory is used again.
type digester struct{ buf []byte }

// of returns the digest of a row.
func (d *digester) of(r *sqldb.RowSum) digest {
	row := r.Row
	row.Lease = 0 // it follows the value
	b := boltfile.AppendValue(boltfile.AppendKey(d.buf[:0], &row), &row)
	before := len(b)
	valueSize := 0
	if r.Version > 0 { // neither a tombstone nor a mark
		if valueSize = r.ValueSize; valueSize > 0 {
			b = protowire.AppendVarint(append(b, valueTag), uint64(valueSize))
			before = len(b)
		}
		b = wire.AppendKeyValue(b, wire.KeyValue{Lease: r.Lease})
	}
	d.buf = b
	sum := crc32.Checksum(b[:before], castagnoli)
	if valueSize > 0 {
		sum = ConcatenateCRC(sum, r.ValueSum, uint32(valueSize))
	}
	return digest{seq: r.Seq, size: uint32(len(b) + valueSize), sum: crc32.Update(sum, castagnoli, b[before:])}
}

// writtenRows has the digests of the rows that the database has got since it was opened, until a compaction takes them.
// Each takes 24 bytes, which is half of what its version takes in the index for as long.
type writtenRows struct {
	mu       sync.Mutex
	rows     []writtenRow // in the order of the rows, without gaps
	last     int64        // the last row that was added
	digester digester
}

type writtenRow struct {
	digest
	revision int64
}

// add is sqldb.Options.OnRow.
func (w *writtenRows) add(r sqldb.RowSum) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if r.Seq > w.last { // otherwise the writer is repeating a transaction
		w.rows = append(w.rows, writtenRow{w.digester.of(&r), r.Revision})
		w.last = r.Seq
	}
}

// take removes the rows up to a revision, and returns them. w may be nil.
func (w *writtenRows) take(revision int64) []writtenRow {
	if w == nil {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	n := sort.Search(len(w.rows), func(i int) bool { return w.rows[i].revision > revision })
	taken := w.rows[:n]
	w.rows = slices.Clone(w.rows[n:]) // so that the memory of the taken rows can be freed
	return taken
}
