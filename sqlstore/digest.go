// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"hash/crc32"

	"google.golang.org/protobuf/encoding/protowire"

	"keelson.io/keelson/sqlstore/backend"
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
		sum = concatenate(sum, r.ValueSum, uint32(valueSize))
	}
	return digest{seq: r.Seq, size: uint32(len(b) + valueSize), sum: crc32.Update(sum, castagnoli, b[before:])}
}

// concatenate returns the CRC-32C of two texts from their CRCs, and the size of the second.
func concatenate(first, second, size uint32) uint32 {
	for place := 0; size > 0; place++ {
		if n := byte(size); n > 0 {
			first = multiply(first, shifts[place][n])
		}
		size >>= 8
	}
	return first ^ second
}

// shifts[p][n] is the polynomial by which n * 256^p further bytes multiply a CRC.
var shifts = func() (table [4][256]uint32) {
	const one = 1 << 31 // the highest bit has the lowest power
	step := uint32(one >> 8)
	for p := range table {
		power := uint32(one)
		for n := range table[p] {
			table[p][n] = power
			power = multiply(power, step)
		}
		step = power
	}
	return table
}()

// multiply returns the product of two polynomials, modulo that of CRC-32C.
func multiply(a, b uint32) (product uint32) {
	for ; a != 0; a <<= 1 {
		product ^= b & -(a >> 31)
		b = b>>1 ^ crc32.Castagnoli&-(b&1)
	}
	return product
}
