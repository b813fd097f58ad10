// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package wire

import (
	"errors"

	"google.golang.org/protobuf/encoding/protowire"
)

// Protobuf's wire types, which are the low three bits of a tag.
const (
	varintType = 0
	lenType    = 2
)

var (
	// ErrMalformed says that the input is not the encoding of any protobuf message.
	ErrMalformed = errors.New("wire: malformed protobuf message")
	// ErrTooDeep says that messages nest deeper than MaxRequestDepth, or protobuf's bound in an entry.
	ErrTooDeep = errors.New("wire: protobuf messages nested too deep")
	// ErrInvalidUTF8 says that a string field is not valid UTF-8.
	ErrInvalidUTF8 = errors.New("wire: string field is not valid UTF-8")
	// ErrTooManyParts says that a transaction has more comparisons and operations than the caller allows.
	ErrTooManyParts = errors.New("wire: too many parts in a transaction")
	// ErrAmbiguous says that a request was decoded completely, but that its bytes are not canonical: proto.Marshal
	// gives others. Another decoder may refuse them, or read another request from them.
	ErrAmbiguous = errors.New("wire: ambiguous protobuf message")
)

// cursor iterates over the fields of one message. The first error ends the iteration and is kept, so that decoders need
// to check err only once, after the last field.
//
// The cursor also notes whether the message is canonical: its fields are known and in order, only those of a list are
// repeated, those without presence do not have their zero value, and every number has its shortest form.
type cursor struct {
	buf []byte
	pos int
	err error

	ambiguous bool   // the message is not canonical
	least     uint64 // the lowest place that the next field of a canonical message can have
}

// oneofPlace is the place of all cases of a oneof. protobuf writes a oneof after the other fields.
const oneofPlace = 1 << 32

// single notes a field that may occur once. Its place in the order of fields is its tag, or oneofPlace.
func (c *cursor) single(place uint64) {
	c.element(place)
	c.least++
}

// element notes an element of a list.
func (c *cursor) element(place uint64) {
	c.ambiguousIf(place < c.least)
	c.least = place
}

func (c *cursor) ambiguousIf(so bool) {
	if so {
		c.ambiguous = true
	}
}

// verdict returns the result of decoding a message that may enter the log in its own bytes.
func (c *cursor) verdict() error {
	if c.err == nil && c.ambiguous {
		return ErrAmbiguous
	}
	return c.err
}

// next returns the next field's tag (number<<3 | wire type), or 0 at the end of the message or
// after an error.
func (c *cursor) next() uint64 {
	if c.pos >= len(c.buf) {
		return 0
	}
	tag := c.varint()
	if num := tag >> 3; num < uint64(protowire.MinValidNumber) || num > uint64(protowire.MaxValidNumber) {
		c.fail(ErrMalformed)
		return 0
	}
	return tag
}

// varint returns the varint at the cursor and moves past it.
func (c *cursor) varint() uint64 {
	if c.pos < len(c.buf) {
		if b := c.buf[c.pos]; b < 0x80 {
			c.pos++
			return uint64(b)
		}
	}
	return c.longVarint()
}

func (c *cursor) longVarint() uint64 {
	v, n := protowire.ConsumeVarint(c.buf[c.pos:])
	if n < 0 {
		c.fail(ErrMalformed)
		return 0
	}
	c.pos += n
	c.ambiguousIf(c.buf[c.pos-1] == 0) // a shorter form exists
	return v
}

// view returns a length-prefixed field's content, never nil, as a view that cannot be appended to.
func (c *cursor) view() []byte {
	n := c.varint()
	if n > uint64(len(c.buf)-c.pos) {
		c.fail(ErrMalformed)
		return nil
	}
	start, end := c.pos, c.pos+int(n)
	c.pos = end
	return c.buf[start:end:end]
}

// bytes returns the content of a bytes field without presence, or nil if it is empty. protobuf does not distinguish an
// empty field from an absent one. etcd 3.5 and 3.6 do: to them an empty end of a range means all further keys.
func (c *cursor) bytes() []byte {
	if v := c.view(); len(v) > 0 {
		return v
	}
	c.ambiguous = true
	return nil
}

// int64, enum and bool return the value of a field without presence.

func (c *cursor) int64() int64 {
	v := int64(c.varint())
	c.ambiguousIf(v == 0)
	return v
}

func (c *cursor) enum() int32 {
	v := c.int64()
	c.ambiguousIf(v != int64(int32(v)))
	return int32(v)
}

func (c *cursor) bool() bool {
	v := c.varint()
	c.ambiguousIf(v != 1)
	return v != 0
}

// skip moves past the value of an unknown field.
func (c *cursor) skip(tag uint64) {
	n := protowire.ConsumeFieldValue(protowire.Number(tag>>3), protowire.Type(tag&7), c.buf[c.pos:])
	if n < 0 {
		c.fail(ErrMalformed)
		return
	}
	c.pos += n
}

// unknown skips a field that a client's request should not have.
func (c *cursor) unknown(tag uint64) {
	c.skip(tag)
	c.ambiguous = true
}

// fail records the first error and moves to the end of the message. It goes on after nil and ErrAmbiguous, so that
// callers can pass the result of a nested decoder.
func (c *cursor) fail(err error) {
	switch {
	case err == nil || c.err != nil:
	case err == ErrAmbiguous:
		c.ambiguous = true
	default:
		c.err, c.pos = err, len(c.buf)
	}
}
