// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package mvcc

import (
	"encoding/binary"
	"unsafe"

	"keelson.io/keelson/sqlstore/wire"
)

// Meta is one write of one key without the value: a put, or a tombstone (Number 0). It never changes.
type Meta struct {
	Revision int64 // main revision of the write
	Seq      int64 // row of the history table
	Create   int64 // revision that created the key
	Number   int64 // version of the key; 0 marks a tombstone
	Lease    int64
	Sub      int32 // position among the writes of one revision
	Size     int32 // bytes of the encoded KeyValue; 0 for a tombstone
}

// MetaBytes is the memory of a Meta.
const MetaBytes = int64(unsafe.Sizeof(Meta{}))

// Tombstone says whether the write deleted the key.
func (m *Meta) Tombstone() bool { return m.Number == 0 }

// Exists says whether the write is a put. The zero Meta stands for a key that does not exist.
func (m *Meta) Exists() bool { return m.Number != 0 }

// pack appends the write to a buffer. Most of its numbers are small, or close to its revision.
func (m *Meta) pack(b []byte) []byte {
	for _, n := range [...]int64{m.Revision, m.Seq, m.Revision - m.Create, m.Number, m.Lease, int64(m.Sub), int64(m.Size)} {
		b = binary.AppendUvarint(b, uint64(n))
	}
	return b
}

// unpack sets the write to one that pack has encoded. It is faster than binary.Uvarint, because it trusts the bytes.
func (m *Meta) unpack(data []byte) {
	var (
		n        [7]int64
		i, shift uint
	)
	for _, b := range data {
		n[i] |= int64(b&0x7f) << (shift & 63)
		if shift += 7; b < 0x80 {
			i, shift = i+1, 0
		}
	}
	m.Revision, m.Seq, m.Create, m.Number = n[0], n[1], n[0]-n[2], n[3]
	m.Lease, m.Sub, m.Size = n[4], int32(n[5]), int32(n[6])
}

// Metadata is the write's KeyValue without its value.
func (m *Meta) Metadata(key string) wire.KeyValue {
	return wire.KeyValue{
		Key: BytesOf(key), CreateRevision: m.Create, ModRevision: m.Revision,
		Version: m.Number, Lease: m.Lease,
	}
}

// StringOf is b as a string without a copy, for look-ups that do not keep it.
func StringOf(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// BytesOf is s as bytes without a copy; they must not be changed.
func BytesOf(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }
