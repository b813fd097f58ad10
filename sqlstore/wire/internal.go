// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package wire

import (
	"encoding/binary"
	"math"
	"slices"
	"time"
	"unicode/utf8"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// Kind says which request an entry carries. Its value is the request's field number in etcd's
// InternalRaftRequest.
type Kind uint16

// The requests that keelson proposes.
const (
	KindPut                  Kind = 4
	KindDeleteRange          Kind = 5
	KindTxn                  Kind = 6
	KindCompaction           Kind = 7
	KindLeaseGrant           Kind = 8
	KindLeaseRevoke          Kind = 9
	KindAlarm                Kind = 10
	KindLeaseCheckpoint      Kind = 11
	KindClusterVersionSet    Kind = 1300
	KindClusterMemberAttrSet Kind = 1301
	KindDowngradeInfoSet     Kind = 1302

	KindAuthEnable               Kind = 1000
	KindAuthDisable              Kind = 1011
	KindAuthenticate             Kind = 1012
	KindAuthStatus               Kind = 1013
	KindAuthUserAdd              Kind = 1100
	KindAuthUserDelete           Kind = 1101
	KindAuthUserGet              Kind = 1102
	KindAuthUserChangePassword   Kind = 1103
	KindAuthUserGrantRole        Kind = 1104
	KindAuthUserRevokeRole       Kind = 1105
	KindAuthUserList             Kind = 1106
	KindAuthRoleList             Kind = 1107
	KindAuthRoleAdd              Kind = 1200
	KindAuthRoleDelete           Kind = 1201
	KindAuthRoleGet              Kind = 1202
	KindAuthRoleGrantPermission  Kind = 1203
	KindAuthRoleRevokePermission Kind = 1204
)

const headerField = 100 // InternalRaftRequest.header

// The bytes that an entry needs before and after its request (see WrapInternal). Before the request are a tag of one or
// two bytes and the request's length. After the request are the header's tag and length, and the id and the time with
// their tags.
const (
	EntryHeadroom = 2 + 5
	EntryTailroom = 2 + 1 + (1 + 10) + (2 + 10)
)

// timeField is keelson's own field of etcd's RequestHeader. An etcd that decodes the entry skips it.
const timeField = 1000

// EntryHeader is an entry's pb.RequestHeader. It has the request's id and the time at which the request was proposed.
// While authentication is enabled, it also has the user and the revision of users and roles at which the user was
// authenticated.
type EntryHeader struct {
	ID           uint64
	Time         int64  // milliseconds since 1970; 0 for none
	Username     string // valid UTF-8
	AuthRevision uint64
}

// TimeBytes returns the size of the time in an entry.
func (h EntryHeader) TimeBytes() int {
	if h.Time == 0 {
		return 0
	}
	return 2 + protowire.SizeVarint(uint64(h.Time))
}

// AppendInternal appends the log entry of a request: an InternalRaftRequest with the header and the request. raw has
// the request's bytes as the client sent them, and k says which message they are. If raw is in canonical form, the
// entry equals the result of proto.Marshal.
func AppendInternal(dst []byte, h EntryHeader, k Kind, raw []byte) []byte {
	dst = slices.Grow(dst, EntryHeadroom+len(raw)+EntryTailroom)
	if k > headerField {
		dst = appendEntryHeader(dst, h)
	}
	dst = protowire.AppendTag(dst, protowire.Number(k), protowire.BytesType)
	dst = protowire.AppendBytes(dst, raw)
	if k < headerField {
		dst = appendEntryHeader(dst, h)
	}
	return dst
}

// WrapInternal makes the same entry as AppendInternal without copying the request. buf has EntryHeadroom bytes, then
// the request, then EntryTailroom bytes. The returned entry is a part of buf. If the header names a user, it may need
// more space: it then takes buf's spare capacity or copies the request, as append does. k must be less than 16.
func WrapInternal(buf []byte, h EntryHeader, k Kind) []byte {
	// The headroom has one byte for the tag. A longer tag would overwrite the request.
	if k >= 16 {
		panic("wire: kind's tag takes more than a byte")
	}
	end := len(buf) - EntryTailroom
	size := uint64(end - EntryHeadroom)
	start := EntryHeadroom - 1 - protowire.SizeVarint(size)
	buf[start] = byte(k)<<3 | lenType
	binary.PutUvarint(buf[start+1:], size)
	return appendEntryHeader(buf[start:end], h)
}

func appendEntryHeader(dst []byte, h EntryHeader) []byte {
	size := 0
	if h.ID != 0 {
		size += 1 + protowire.SizeVarint(h.ID)
	}
	if h.Username != "" {
		size += 1 + protowire.SizeBytes(len(h.Username))
	}
	if h.AuthRevision != 0 {
		size += 1 + protowire.SizeVarint(h.AuthRevision)
	}
	size += h.TimeBytes()
	dst = protowire.AppendTag(dst, headerField, protowire.BytesType)
	dst = protowire.AppendVarint(dst, uint64(size))
	if h.ID != 0 {
		dst = protowire.AppendVarint(append(dst, 1<<3|varintType), h.ID)
	}
	if h.Username != "" {
		dst = protowire.AppendString(append(dst, 2<<3|lenType), h.Username)
	}
	if h.AuthRevision != 0 {
		dst = protowire.AppendVarint(append(dst, 3<<3|varintType), h.AuthRevision)
	}
	if h.Time != 0 {
		dst = protowire.AppendVarint(protowire.AppendTag(dst, timeField, protowire.VarintType), uint64(h.Time))
	}
	return dst
}

// EntryTime returns the time at which an entry was proposed, in milliseconds since 1970. It is 0 if the entry has no
// time: an etcd proposed it, or it does not decode.
func EntryTime(data []byte) int64 {
	header := field(data, headerField<<3|lenType)
	at := field(header.view(), timeField<<3|varintType)
	return int64(at.varint())
}

// SetEntryTime replaces the time of an entry of AppendInternal or WrapInternal in place. It does nothing if the entry
// has no time, or one of another size. All times from 1972 to 2108 have the same.
func SetEntryTime(data []byte, now time.Time) {
	old, millis := uint64(EntryTime(data)), uint64(now.UnixMilli())
	size := protowire.SizeVarint(millis)
	if old == 0 || protowire.SizeVarint(old) != size {
		return
	}
	at := field(data, headerField<<3|lenType)
	header := at.view()
	binary.PutUvarint(header[len(header)-size:], millis) // the time is the last field
}

// field returns a cursor at the content of the first field with a tag. If there is none, the cursor is at the end.
func field(data []byte, want uint64) cursor {
	c := cursor{buf: data}
	for tag := c.next(); tag != 0 && tag != want; tag = c.next() {
		c.skip(tag)
	}
	return c
}

// IsLeaseRevoke says whether an entry revokes a lease. The entry must be one of AppendInternal or proto.Marshal.
func IsLeaseRevoke(data []byte) bool {
	return len(data) > 0 && data[0] == byte(KindLeaseRevoke)<<3|lenType
}

// EntryMemory is memory for decoding the most frequent requests of entries. The next entry can be decoded into the same
// memory.
type EntryMemory struct {
	put   withHeader[pb.PutRequest]
	txn   withHeader[pb.TxnRequest]
	parts TxnMemory
}

// withHeader is a request with the header that usually follows it in the payload.
type withHeader[T any] struct {
	request T
	header  pb.RequestHeader
}

// UnmarshalInternal decodes an entry's payload into r and replaces r's content. The bytes fields of key-value requests
// alias data. Payloads with other fields than a header, an id, and a key-value, compaction or lease request are decoded
// by proto.Unmarshal. r may refer to memory, and is then valid until memory is used again.
func UnmarshalInternal(data []byte, r *pb.InternalRaftRequest, memory *EntryMemory) error {
	r.Reset()
	d := entryDecoder{cursor: cursor{buf: data}, entry: r, memory: memory}
	for tag := d.next(); tag != 0; tag = d.next() {
		if !d.merge(tag) {
			return proto.Unmarshal(data, r)
		}
	}
	return d.err // what is in the log is applied, canonical or not
}

type entryDecoder struct {
	cursor
	entry  *pb.InternalRaftRequest
	memory *EntryMemory
	spare  *pb.RequestHeader // allocated together with the request, not used yet
}

// merge decodes the field with this tag. It returns false if proto.Unmarshal has to decode the payload.
func (d *entryDecoder) merge(tag uint64) bool {
	r := d.entry
	switch tag {
	case headerField<<3 | lenType:
		r.Header = d.header()
		d.fail(mergeRequestHeader(d.view(), r.Header))
	case 1<<3 | varintType:
		r.ID = d.varint()
	case uint64(KindPut)<<3 | lenType:
		r.Put = request(d, r.Put, &d.memory.put)
		d.fail(mergePut(d.view(), r.Put))
	case uint64(KindDeleteRange)<<3 | lenType:
		r.DeleteRange = request(d, r.DeleteRange, nil)
		d.fail(mergeDeleteRange(d.view(), r.DeleteRange))
	case uint64(KindTxn)<<3 | lenType:
		r.Txn = request(d, r.Txn, &d.memory.txn)
		parts := math.MaxInt // all members must apply what is in the log
		d.fail(mergeTxn(d.view(), r.Txn, maxEntryDepth-1, &parts, &d.memory.parts))
	case uint64(KindCompaction)<<3 | lenType:
		r.Compaction = request(d, r.Compaction, nil)
		d.fail(mergeCompaction(d.view(), r.Compaction))
	case uint64(KindLeaseGrant)<<3 | lenType:
		r.LeaseGrant = request(d, r.LeaseGrant, nil)
		d.fail(mergeLeaseGrant(d.view(), r.LeaseGrant))
	case uint64(KindLeaseRevoke)<<3 | lenType:
		r.LeaseRevoke = request(d, r.LeaseRevoke, nil)
		d.fail(mergeLeaseRevoke(d.view(), r.LeaseRevoke))
	case uint64(KindLeaseCheckpoint)<<3 | lenType:
		r.LeaseCheckpoint = request(d, r.LeaseCheckpoint, nil)
		d.fail(mergeLeaseCheckpoints(d.view(), r.LeaseCheckpoint))
	default:
		return false
	}
	return true
}

// request returns existing or, if that is nil, an empty request in memory. If memory is nil, it is allocated.
func request[T any](d *entryDecoder, existing *T, memory *withHeader[T]) *T {
	if existing != nil {
		return existing
	}
	if memory == nil {
		memory = new(withHeader[T])
	}
	*memory = withHeader[T]{}
	d.spare = &memory.header
	return &memory.request
}

func (d *entryDecoder) header() *pb.RequestHeader {
	switch {
	case d.entry.Header != nil:
		return d.entry.Header
	case d.spare != nil:
		return d.spare
	}
	return new(pb.RequestHeader)
}

func mergeRequestHeader(data []byte, m *pb.RequestHeader) error {
	c := cursor{buf: data}
	for tag := c.next(); tag != 0; tag = c.next() {
		switch tag {
		case 1<<3 | varintType:
			m.ID = c.varint()
		case 2<<3 | lenType:
			name := c.view()
			if !utf8.Valid(name) {
				return ErrInvalidUTF8
			}
			m.Username = string(name)
		case 3<<3 | varintType:
			m.AuthRevision = c.varint()
		default:
			c.skip(tag)
		}
	}
	return c.err
}
