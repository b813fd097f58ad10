// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package delta

import (
	"bytes"
	"math"
	"slices"
	"sort"
)

// Erased replaces the bytes of a base that no value uses. No text in UTF-8 has this byte.
const Erased = 0xff

// Use says which bytes of a base some values use. In the zero value, no byte is used.
type Use struct {
	spans []span // in order, and with gaps between them
}

// span is the bytes in [from, to).
type span struct{ from, to int32 }

// Add notes the pieces of one more value. Malformed pieces use all bytes: corruption must not spread.
func (u *Use) Add(text []byte) {
	p := pieces{text: text}
	for p.next() {
		u.add(span{int32(p.offset), int32(p.offset + p.length)})
	}
	if !p.ended {
		u.add(span{0, math.MaxInt32})
	}
}

// add merges a span with those that it touches.
func (u *Use) add(s span) {
	first := sort.Search(len(u.spans), func(i int) bool { return u.spans[i].to >= s.from })
	end := first
	for ; end < len(u.spans) && u.spans[end].from <= s.to; end++ {
		s = span{min(s.from, u.spans[end].from), max(s.to, u.spans[end].to)}
	}
	if end == first+1 { // as for most pieces
		u.spans[first] = s
		return
	}
	u.spans = slices.Replace(u.spans, first, end, s)
}

// Needs says whether a base has no byte that Erase would change.
func (u *Use) Needs(base []byte) bool {
	needed := true
	u.eachGap(base, func(gap []byte) { needed = needed && bytes.Count(gap, []byte{Erased}) == len(gap) })
	return needed
}

// Erase overwrites the bytes of a base that are not used.
func (u *Use) Erase(base []byte) {
	u.eachGap(base, func(gap []byte) {
		for i := range gap {
			gap[i] = Erased
		}
	})
}

// eachGap passes the unused parts of a base to fn. Spans beyond the base are those of the values' own bytes.
func (u *Use) eachGap(base []byte, fn func(gap []byte)) {
	at := 0
	for _, s := range u.spans {
		fn(base[at:min(int(s.from), len(base))])
		at = min(int(s.to), len(base))
	}
	fn(base[at:])
}
