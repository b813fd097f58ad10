// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"encoding/binary"
	"hash/crc32"
	"io"

	"go.etcd.io/etcd/pkg/v3/ioutil"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// pageBytes is the alignment of a write that ends within a record. If the process dies after it, the rest of the record
// begins with a sector of zeros, which marks a torn end.
const pageBytes = 8 * sectorBytes

// encoder writes frames. It copies an entry's data once, into its buffer, and allocates nothing for an entry.
type encoder struct {
	out *ioutil.PageWriter
	crc uint32 // of all data of the log so far
	// Memory for what precedes the data of an entry, and of a record.
	entryHead, recordHead [64]byte
}

// newEncoder returns an encoder for a segment that is at the offset off.
func newEncoder(segment io.Writer, off int64, crc uint32) *encoder {
	return &encoder{out: ioutil.NewPageWriter(segment, pageBytes, int(off%pageBytes)), crc: crc}
}

// entry writes the record of an entry, with the bytes of proto.Marshal.
func (c *encoder) entry(e *raftpb.Entry) error {
	head := c.entryHead[:0]
	if e.Type != nil {
		head = appendVarint(head, 1, uint64(e.GetType()))
	}
	if e.Term != nil {
		head = appendVarint(head, 2, e.GetTerm())
	}
	if e.Index != nil {
		head = appendVarint(head, 3, e.GetIndex())
	}
	if e.Data != nil {
		head = appendLength(head, 4, len(e.Data))
	}
	return c.record(recordEntry, head, e.Data)
}

// message writes the record of a state or a snapshot.
func (c *encoder) message(kind uint64, m proto.Message) error {
	data, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	return c.record(kind, data, nil)
}

var zeros [frameHeaderBytes]byte

// record writes the frame of a record whose data is first, followed by rest. A record has no data if first is nil.
func (c *encoder) record(kind uint64, first, rest []byte) error {
	c.crc = crc32.Update(crc32.Update(c.crc, castagnoli, first), castagnoli, rest)
	head := appendVarint(c.recordHead[:frameHeaderBytes], 1, kind)
	head = appendVarint(head, 2, uint64(c.crc))
	if first != nil {
		head = appendLength(head, 3, len(first)+len(rest))
	}
	header := frameHeader(int64(len(head) - frameHeaderBytes + len(first) + len(rest)))
	binary.LittleEndian.PutUint64(head, header)
	_, padding := frameExtent(header)
	for _, part := range [...][]byte{head, first, rest, zeros[:padding]} {
		if _, err := c.out.Write(part); err != nil {
			return err
		}
	}
	return nil
}

func appendVarint(b []byte, field protowire.Number, v uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), v)
}

// appendLength appends a field of bytes without its content.
func appendLength(b []byte, field protowire.Number, length int) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.BytesType), uint64(length))
}
