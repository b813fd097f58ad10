// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package delta

import "errors"

// ErrMalformed says that pieces are not as Diff writes them, or do not fit their base.
var ErrMalformed = errors.New("the pieces of a value are malformed")

// Append appends the value of size bytes that d describes with a base. Errors: ErrMalformed.
func (d *Delta) Append(to, base []byte, size int) ([]byte, error) {
	p := pieces{text: d.Pieces}
	for p.next() {
		from := base
		offset := p.offset
		if offset >= len(base) {
			from = d.Own
			offset -= len(base)
		}
		size -= p.length
		if size < 0 || p.length > len(from)-offset {
			return to, ErrMalformed
		}
		to = append(to, from[offset:offset+p.length]...)
	}
	if !p.ended || size != 0 {
		return to, ErrMalformed
	}
	return to, nil
}

// Spare returns the number of bytes of Own that the pieces leave over, with a base of a length. Diff leaves none.
func (d *Delta) Spare(baseLength int) int {
	spare := len(d.Own)
	for p := (pieces{text: d.Pieces}); p.next(); {
		if p.offset >= baseLength {
			spare -= p.length
		}
	}
	return spare
}

// maxDigits keeps numbers, and the sum of two, within an int of 32 bits. SQLite has no longer BLOB.
const maxDigits = 9

// pieces reads the JSON array. It accepts only what Diff writes: no space, no empty piece, no zero before a number.
type pieces struct {
	text []byte
	at   int

	offset, length int  // of the piece that next has found
	ended          bool // next has found the end of the array, and no fault
}

// next reads a piece. It returns false at the end, and at a fault.
func (p *pieces) next() bool {
	first := p.at == 0
	if first && !p.take('[') {
		return false
	}
	if p.take(']') {
		p.ended = p.at == len(p.text)
		return false
	}
	if !first && !p.take(',') {
		return false
	}
	isPair := p.take('[') && p.number(&p.offset) && p.take(',') && p.number(&p.length) && p.take(']')
	return isPair && p.length > 0
}

func (p *pieces) take(c byte) bool {
	if p.at == len(p.text) || p.text[p.at] != c {
		return false
	}
	p.at++
	return true
}

func (p *pieces) number(to *int) bool {
	n := 0
	end := p.at
	for ; end < len(p.text) && p.text[end]-'0' <= 9; end++ {
		n = 10*n + int(p.text[end]-'0')
	}
	digits := end - p.at
	leadingZero := digits > 1 && p.text[p.at] == '0'
	*to = n
	p.at = end
	return digits > 0 && digits <= maxDigits && !leadingZero
}
