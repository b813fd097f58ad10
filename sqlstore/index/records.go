// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package index

import (
	"encoding/binary"
	"slices"
)

// records are the keys and data of a leaf, in the order of the keys. They never change. Each record has three varints
// (shared, the length of suffix, and the length of data), followed by suffix and data.
type records []byte

// record is a decoded record. Its key consists of the first shared bytes of the key before, and of suffix.
type record struct {
	shared       int // 0 in a leaf's first record; may be less than the two keys have in common
	suffix, data []byte
}

// scratchBytes is the size of the buffers on the stack, which is enough for the keys of Kubernetes.
const scratchBytes = 256

// cut decodes the first record into r, and returns the records after it.
func (rs records) cut(r *record) records {
	shared, suffix, data, header := int(rs[0]), int(rs[1]), int(rs[2]), 3
	if shared|suffix|data >= 0x80 { // a varint has more than one byte
		shared, header = rs.varint(0)
		suffix, header = rs.varint(header)
		data, header = rs.varint(header)
	}
	middle := header + suffix
	end := middle + data
	r.shared, r.suffix, r.data = shared, rs[header:middle], rs[middle:end:end]
	return rs[end:]
}

// varint returns the number at an offset, and the offset after the number.
func (rs records) varint(offset int) (n, next int) {
	u, size := binary.Uvarint(rs[offset:])
	return int(u), offset + size
}

// appendTo appends the encoded record to a buffer.
func (r record) appendTo(b records) records {
	for _, n := range [...]int{r.shared, len(r.suffix), len(r.data)} {
		b = binary.AppendUvarint(b, uint64(n))
	}
	return append(append(b, r.suffix...), r.data...)
}

// keyAfter turns the key before into the record's key, in the same buffer.
func (r *record) keyAfter(before []byte) []byte { return append(before[:r.shared], r.suffix...) }

// place is the first record whose key is not below a wanted key, or the end of the records.
type place struct {
	record
	index      int
	start, end int  // of the record's bytes; equal at the end of the records
	before     int  // bytes that the wanted key has in common with the key before
	common     int  // bytes that the wanted key has in common with the record's key
	found      bool // the record has the wanted key
}

// find returns the place of a key. It rebuilds no key, and compares only the suffixes that matter.
func (rs records) find(key string) (p place) {
	for ; p.end < len(rs); p.index++ {
		p.end = len(rs) - len(rs[p.start:].cut(&p.record))
		// A record that shares more has the byte by which the key before was too low.
		if p.shared <= p.before {
			wanted := key[p.shared:]
			same := commonPrefix(p.suffix, wanted)
			p.common = p.shared + same
			if same == len(wanted) {
				p.found = same == len(p.suffix)
				return p
			}
			if same < len(p.suffix) && p.suffix[same] > wanted[same] {
				return p
			}
			p.before = p.common
		}
		p.start = p.end
	}
	return p
}

func commonPrefix(a []byte, b string) int {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

// replace returns a copy in which the bytes from start to end are replaced by some records.
func (rs records) replace(start, end int, with ...record) records {
	middle := make(records, 0, scratchBytes)
	for _, r := range with {
		middle = r.appendTo(middle)
	}
	return slices.Concat(rs[:start], middle, rs[end:])
}

// with returns a copy that has data under a key, whose place is p.
func (rs records) with(p *place, key string, data []byte) records {
	if p.found {
		return rs.replace(p.start, p.end, record{p.shared, p.suffix, data})
	}
	added := record{p.before, []byte(key[p.before:]), data}
	if p.start == len(rs) {
		return rs.replace(p.start, p.end, added)
	}
	next := record{p.common, p.suffix[p.common-p.shared:], p.data}
	return rs.replace(p.start, p.end, added, next)
}

// without returns a copy that lacks the record at p.
func (rs records) without(p *place) records {
	if p.end == len(rs) {
		return rs.replace(p.start, p.end)
	}
	var next record
	end := len(rs) - len(rs[p.end:].cut(&next))
	if lost := next.shared - p.shared; lost > 0 { // only the removed record has these bytes of the next key
		next.shared, next.suffix = p.shared, slices.Concat(p.suffix[:lost], next.suffix)
	}
	return rs.replace(p.start, end, next)
}

// split returns copies of the first n records and of the others, of which there must be one.
func (rs records) split(n int) (left, right records) {
	var r record
	key, rest := make([]byte, 0, scratchBytes), rs
	for range n {
		rest = rest.cut(&r)
		key = r.keyAfter(key)
	}
	left = slices.Clone(rs[:len(rs)-len(rest)])
	rest = rest.cut(&r)
	return left, rest.replace(0, 0, record{0, r.keyAfter(key), r.data})
}
