// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package wire

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// KeyValue is a decoded mvccpb.KeyValue. Lease is 0 if none is attached.
type KeyValue struct {
	Key, Value                                  []byte
	CreateRevision, ModRevision, Version, Lease int64
}

// Field numbers of mvccpb.KeyValue.
const (
	kvKey            = 1
	kvCreateRevision = 2
	kvModRevision    = 3
	kvVersion        = 4
	kvValue          = 5
	kvLease          = 6
)

// SizeKeyValue returns the number of bytes that AppendKeyValue appends.
func SizeKeyValue(kv KeyValue) int {
	return sizeBytes(kv.Key) + sizeInt64(kv.CreateRevision) + sizeInt64(kv.ModRevision) +
		sizeInt64(kv.Version) + sizeBytes(kv.Value) + sizeInt64(kv.Lease)
}

// AppendKeyValue appends the encoding of an mvccpb.KeyValue. It equals that of proto.Marshal.
func AppendKeyValue(dst []byte, kv KeyValue) []byte {
	if dst == nil && len(kv.Value) >= longValue {
		return joinKeyValue(kv)
	}
	dst = slices.Grow(dst, SizeKeyValue(kv))
	dst = appendBytes(appendBeforeValue(dst, kv), kvValue, kv.Value)
	return appendInt64(dst, kvLease, kv.Lease)
}

func appendBeforeValue(dst []byte, kv KeyValue) []byte {
	dst = appendBytes(dst, kvKey, kv.Key)
	dst = appendInt64(dst, kvCreateRevision, kv.CreateRevision)
	dst = appendInt64(dst, kvModRevision, kv.ModRevision)
	return appendInt64(dst, kvVersion, kv.Version)
}

// longValue is the length from which it pays not to clear the memory for a value.
const longValue = 1 << 10

// joinKeyValue encodes a KeyValue that has a value. Unlike make, bytes.Join does not clear the memory that it fills.
func joinKeyValue(kv KeyValue) []byte {
	head := appendBeforeValue(make([]byte, 0, 256), kv)
	head = protowire.AppendVarint(append(head, kvValue<<3|lenType), uint64(len(kv.Value)))
	return bytes.Join([][]byte{head, kv.Value, appendInt64(make([]byte, 0, 16), kvLease, kv.Lease)}, nil)
}

// ParseKeyValue decodes an mvccpb.KeyValue. Key and value are views into data, nil if empty.
func ParseKeyValue(data []byte) (KeyValue, error) {
	var kv KeyValue
	c := cursor{buf: data}
	for tag := c.next(); tag != 0; tag = c.next() {
		switch tag {
		case kvKey<<3 | lenType:
			kv.Key = c.bytes()
		case kvCreateRevision<<3 | varintType:
			kv.CreateRevision = c.int64()
		case kvModRevision<<3 | varintType:
			kv.ModRevision = c.int64()
		case kvVersion<<3 | varintType:
			kv.Version = c.int64()
		case kvValue<<3 | lenType:
			kv.Value = c.bytes()
		case kvLease<<3 | varintType:
			kv.Lease = c.int64()
		default:
			c.skip(tag)
		}
	}
	return kv, c.err
}

// The helpers below omit zero fields, as proto3 does. They expect field numbers below 16, whose tags have one byte.

func sizeBytes(v []byte) int {
	if len(v) == 0 {
		return 0
	}
	return 1 + protowire.SizeBytes(len(v))
}

func sizeInt64(v int64) int {
	if v == 0 {
		return 0
	}
	return 1 + protowire.SizeVarint(uint64(v))
}

func appendBytes(dst []byte, field byte, v []byte) []byte {
	if len(v) == 0 {
		return dst
	}
	dst = append(dst, field<<3|lenType)
	dst = protowire.AppendVarint(dst, uint64(len(v)))
	return append(dst, v...)
}

func appendInt64(dst []byte, field byte, v int64) []byte {
	if v == 0 {
		return dst
	}
	dst = append(dst, field<<3|varintType)
	return protowire.AppendVarint(dst, uint64(v))
}
