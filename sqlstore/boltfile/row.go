// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package boltfile

import (
	"encoding/binary"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/sqlstore/wire"
)

// # Revision marks
//
// `etcdutl snapshot restore --bump-revision` raises the revision of a history by an entry without a value, which writes
// no key. etcd decodes the value as a KeyValue of zeros and therefore treats the entry as a write of the key "":
// compactions keep the newest one and HashKV covers it, but no request can name this key. A keelson database stores the
// mark as a row with an empty key, an empty value and version 0.

// IsMark says whether a row is a revision mark.
func IsMark(r *sqldb.RowMeta) bool { return r.Version == 0 && !r.Tombstone }

// AppendKey appends the key that a row has in etcd's history.
func AppendKey(dst []byte, r *sqldb.Row) []byte {
	dst = appendRevision(dst, r.Revision, r.Sub)
	if r.Tombstone {
		dst = append(dst, tombstoneMark)
	}
	return dst
}

// AppendValue appends the value that a row has in etcd's history: an encoded mvccpb.KeyValue, which is empty for a
// revision mark.
func AppendValue(dst []byte, r *sqldb.Row) []byte {
	kv := wire.KeyValue{Key: r.Key}
	if r.Version > 0 { // neither a tombstone nor a mark
		kv.Value, kv.CreateRevision, kv.ModRevision = r.Value, r.CreateRevision, r.Revision
		kv.Version, kv.Lease = r.Version, r.Lease
	}
	return wire.AppendKeyValue(dst, kv)
}

// sizeKey returns the length of what AppendKey appends for a row.
func sizeKey(r *sqldb.RowMeta) int {
	if r.Tombstone {
		return revisionBytes + 1
	}
	return revisionBytes
}

// SizeValue returns the length of what AppendValue appends for a row.
func SizeValue(r *sqldb.RowMeta) int {
	kv := wire.KeyValue{Key: []byte(r.Key)}
	if r.Version == 0 {
		return wire.SizeKeyValue(kv)
	}
	kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease = r.CreateRevision, r.Revision, r.Version, r.Lease
	size := wire.SizeKeyValue(kv)
	if r.ValueSize > 0 {
		size += 1 + protowire.SizeBytes(int(r.ValueSize)) // the field's tag, its length, and the value
	}
	return size
}

// ParseRow is the inverse of AppendKey and AppendValue. The row refers to v. Errors: ErrDamaged.
func ParseRow(k, v []byte) (r sqldb.Row, err error) {
	if r.Revision, r.Sub, r.Tombstone, err = parseRevision(k); err != nil {
		return r, err
	}
	kv, err := wire.ParseKeyValue(v)
	if err != nil {
		return r, fmt.Errorf("%w: revision %d: %w", ErrDamaged, r.Revision, err)
	}
	r.Key = kv.Key
	if r.Tombstone {
		return r, nil
	}
	if len(v) > 0 && (len(kv.Key) == 0 || kv.ModRevision != r.Revision) {
		return r, fmt.Errorf("%w: revision %d is not a write of a key", ErrDamaged, r.Revision)
	}
	r.CreateRevision, r.Version, r.Lease, r.Value = kv.CreateRevision, kv.Version, kv.Lease, kv.Value
	return r, nil
}

// parseRevision reads what AppendKey has written.
func parseRevision(k []byte) (revision, sub int64, tombstone bool, err error) {
	if tombstone = len(k) == revisionBytes+1 && k[revisionBytes] == tombstoneMark; len(k) != revisionBytes && !tombstone {
		return 0, 0, false, fmt.Errorf("%w: %x is not a revision", ErrDamaged, k)
	}
	return int64(binary.BigEndian.Uint64(k)), int64(binary.BigEndian.Uint64(k[9:])), tombstone, nil
}
