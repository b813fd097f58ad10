// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"hash/crc32"

	"google.golang.org/protobuf/encoding/protowire"

	"keelson.io/keelson/sqlstore/backend"
	"keelson.io/keelson/sqlstore/internal/crc"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/sqlstore/wire"
)

// A CRC is linear: that of two texts, one after the other, follows from their CRCs and the length of the second. So a
// hash needs no value that has a checksum, and no row that was read before.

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
	b := backend.AppendValue(backend.AppendKey(d.buf[:0], &row), &row)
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
		sum = crc.Concatenate(sum, r.ValueSum, uint32(valueSize))
	}
	return digest{seq: r.Seq, size: uint32(len(b) + valueSize), sum: crc32.Update(sum, castagnoli, b[before:])}
}
