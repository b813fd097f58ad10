// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package delta

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"strconv"
)

const (
	// window is the number of bytes by which a match is found. Objects repeat short texts, such as the names of fields.
	window = 16
	// minStride is the distance between the indexed places of a base. It is short enough for each match of minMatch.
	// A base of more than 512 KiB has a longer stride, so that 16 bits can number the places.
	minStride = 8
	// minMatch is the shortest match that takes less space as a piece.
	minMatch = 24
	// longerStepBytes is the number of bytes without a match after which the search takes a longer step. So it passes
	// quickly over a value that is not similar.
	longerStepBytes = 128
	// maxMatches bounds the pieces, because SQL takes time for the whole base with each of them.
	maxMatches = 512
)

// Base is a value with an index of its content.
type Base struct {
	bytes  []byte
	places []uint16 // in strides, by the hash of the window there
	stride int
	shift  uint8 // makes an index of places from a hash
}

// Reset indexes a value, which must not change while the Base is in use. It reuses the memory of an earlier index.
func (b *Base) Reset(value []byte) {
	stride := minStride << bits.Len(uint(len(value)/minStride>>16))
	width := max(bits.Len(uint(len(value)/stride)), 1) // hash shifts by at most 63 bits
	*b = Base{bytes: value, places: append(b.places[:0], make([]uint16, 1<<width)...), stride: stride, shift: uint8(64 - width)}
	for i := 0; i*stride+window <= len(value); i++ {
		b.places[b.hash(wordsAt(value, i*stride))] = uint16(i)
	}
}

// Bytes returns the value.
func (b *Base) Bytes() []byte { return b.bytes }

// Len returns the length of the value.
func (b *Base) Len() int { return len(b.bytes) }

// Size returns the bytes of memory that the Base holds.
func (b *Base) Size() int { return cap(b.bytes) + 2*cap(b.places) }

// words is a window of text.
type words struct{ low, high uint64 }

// wordsAt returns the window at a place of a text.
func wordsAt(text []byte, place int) words {
	text = text[place : place+window : place+window]
	return words{binary.LittleEndian.Uint64(text), binary.LittleEndian.Uint64(text[8:])}
}

func (b *Base) hash(w words) uint64 {
	const (
		odd1 = 0x9e3779b97f4a7c15
		odd2 = 0xc2b2ae3d27d4eb4f
	)
	return (w.low*odd1 + w.high*odd2) >> (b.shift & 63)
}

// has says whether a window is at a place of the base.
func (b *Base) has(place int, w words) bool {
	return place+window <= len(b.bytes) && wordsAt(b.bytes, place) == w
}

// find returns the first place of text, from at to last, whose window the base has, and the place there. text follows
// a match that ends before the base's place next.
func (b *Base) find(text []byte, at, last, next int) (place, from int, found bool) {
	for ; at <= last; at += at/longerStepBytes | 1 { // an even step could miss all indexed places
		w := wordsAt(text, at)
		// Most changes keep the length of a field, so the base goes on as the value does.
		if b.has(next+at, w) {
			return at, next + at, true
		}
		if from := b.stride * int(b.places[b.hash(w)]); b.has(from, w) {
			return at, from, true
		}
	}
	return 0, 0, false
}

// Delta is the difference of a value from a base. Its memory can be used again.
type Delta struct {
	// Pieces is the JSON array, and Own the bytes that the base lacks.
	Pieces, Own []byte
}

// Size returns the bytes that the difference takes.
func (d *Delta) Size() int { return len(d.Pieces) + len(d.Own) }

// Whole makes d the difference of a value from itself. The value must not be empty.
func (d *Delta) Whole(value []byte) {
	d.Pieces = append(d.Pieces[:0], '[')
	d.Own = d.Own[:0]
	d.piece(0, len(value))
	d.Pieces = append(d.Pieces, ']')
}

// Diff makes d the difference of a value from a base. If that takes more than limit bytes, Diff returns false, and d
// means nothing. After maxMatches, the rest of the value counts as its own.
func (d *Delta) Diff(b *Base, value []byte, limit int) bool {
	d.Pieces = append(d.Pieces[:0], '[')
	d.Own = d.Own[:0]
	var (
		done   int  // bytes of the value that the pieces have
		next   int  // the place in the base after the last match
		erased = -1 // the first place in the value, from at on, that no match may include
	)
	matches := 0
	for at := 0; matches < maxMatches; {
		rest := value[done:]
		skipped, from, found := b.find(rest, at-done, min(len(rest)-window, limit-d.Size()), next)
		if !found {
			break
		}
		at = done + skipped
		if erased < at {
			erased = at + beforeErased(value[at:])
		}
		back := commonSuffix(b.bytes[:from], value[done:at])
		on := commonPrefix(b.bytes[from:], value[at:erased])
		if back+on < minMatch {
			at++
			continue
		}
		d.own(b, value[done:at-back])
		d.piece(from-back, back+on)
		at += on
		done = at
		next = from + on
		matches++
	}
	if d.Size()+len(value)-done > limit {
		return false
	}
	d.own(b, value[done:])
	d.Pieces = append(d.Pieces, ']')
	return d.Size() <= limit
}

// own adds bytes that the base lacks.
func (d *Delta) own(b *Base, text []byte) {
	if len(text) > 0 {
		d.piece(len(b.bytes)+len(d.Own), len(text))
		d.Own = append(d.Own, text...)
	}
}

func (d *Delta) piece(offset, length int) {
	p := d.Pieces
	if len(p) > 1 {
		p = append(p, ',')
	}
	p = append(strconv.AppendInt(append(p, '['), int64(offset), 10), ',')
	d.Pieces = append(strconv.AppendInt(p, int64(length), 10), ']')
}

// beforeErased returns the number of bytes before the first Erased byte.
func beforeErased(text []byte) int {
	if n := bytes.IndexByte(text, Erased); n >= 0 {
		return n
	}
	return len(text)
}

// commonPrefix returns the number of equal bytes at the beginnings of a and b.
func commonPrefix(a, b []byte) int {
	const block = 128 // that the processor compares with a few instructions
	n := 0
	end := min(len(a), len(b))
	for n+block <= end && bytes.Equal(a[n:n+block], b[n:n+block]) {
		n += block
	}
	for ; n+8 <= end; n += 8 {
		if differ := binary.LittleEndian.Uint64(a[n:]) ^ binary.LittleEndian.Uint64(b[n:]); differ != 0 {
			return n + bits.TrailingZeros64(differ)/8
		}
	}
	for n < end && a[n] == b[n] {
		n++
	}
	return n
}

// commonSuffix returns the number of equal bytes at the ends of a and b, after the last Erased byte.
func commonSuffix(a, b []byte) int {
	n := 0
	for n < len(a) && n < len(b) && a[len(a)-1-n] == b[len(b)-1-n] && b[len(b)-1-n] != Erased {
		n++
	}
	return n
}
