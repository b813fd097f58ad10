// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package mvcc

import (
	"sync/atomic"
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

// Version is a write with its value. The value may come and go: the cache may evict it, and a reader may load it again.
type Version struct {
	Meta
	data  atomic.Pointer[byte] // first byte of the encoded KeyValue; nil while only SQLite has it
	flags atomic.Uint32
	place int32 // in the Cache, whose lock guards it
}

// The flags of a version.
const (
	touched     = 1 << iota // read since the cache last looked at it
	everTouched             // read at any time
	replaced                // SQLite has a newer write of the key
	private                 // only one reader has the version
)

// earlierVersion returns a version for a reader of an earlier write.
func earlierVersion(m *Meta) *Version {
	v := &Version{Meta: *m}
	v.flags.Store(private)
	return v
}

// Tombstone says whether the write deleted the key.
func (m *Meta) Tombstone() bool { return m.Number == 0 }

// Encoded returns the bytes of the mvccpb.KeyValue, nil if they are not in memory. The caller must not change them.
func (v *Version) Encoded() []byte {
	p := v.data.Load()
	if p == nil {
		return nil
	}
	return unsafe.Slice(p, v.Size)
}

// Touch tells the cache that a client has read the value. Watchers, which get each value once, don't call it.
func (v *Version) Touch() {
	if v.flags.Load()&touched == 0 {
		v.flags.Or(touched | everTouched)
	}
}

// SetEncoded sets the bytes of the mvccpb.KeyValue of a new version.
func (v *Version) SetEncoded(data []byte) {
	v.Size = int32(len(data))
	v.data.Store(unsafe.SliceData(data))
}

// evict gives the value up, which SQLite has.
func (v *Version) evict() {
	v.place = nowhere
	v.data.Store(nil)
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
