// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package render

import (
	"slices"
	"sort"

	"github.com/aymanbagabas/go-udiff/lcs"
)

// maxRetries bounds how often the rest of a search is searched again, for one object. Past it, a diff is still right,
// but longer than it has to be.
const maxRetries = 4096

// edits returns the changes that make b of a, in their order.
//
// The library finds the fewest changes if there are about a hundred at most, and otherwise leaves the middle as one
// change. So it gets the short stretches between lines that occur once on each side, and then each middle again.
func edits(a, b []string) []lcs.Diff {
	s := search{a: a, b: b, retries: maxRetries}
	var start pair
	for _, anchor := range append(anchors(a, b), pair{len(a), len(b)}) {
		s.compare(lcs.Diff{Start: start.a, End: anchor.a, ReplStart: start.b, ReplEnd: anchor.b})
		start = pair{anchor.a + 1, anchor.b + 1}
	}
	return s.found
}

// search collects the changes between two texts.
type search struct {
	a, b    []string
	retries int // that are left
	found   []lcs.Diff
}

// compare adds the changes in a stretch.
func (s *search) compare(in lcs.Diff) {
	a := s.a[in.Start:in.End]
	b := s.b[in.ReplStart:in.ReplEnd]
	if slices.Equal(a, b) {
		return
	}
	if len(a) == 0 || len(b) == 0 {
		s.found = append(s.found, in)
		return
	}
	for _, d := range lcs.DiffLines(a, b) {
		d = lcs.Diff{Start: in.Start + d.Start, End: in.Start + d.End, ReplStart: in.ReplStart + d.ReplStart, ReplEnd: in.ReplStart + d.ReplEnd}
		replacesSeveralLines := d.End-d.Start > 1 && d.ReplEnd-d.ReplStart > 1
		if d != in && s.retries > 0 && replacesSeveralLines {
			s.retries--
			s.compare(d)
		} else {
			s.found = append(s.found, d)
		}
	}
}

// pair is the position of a line on both sides.
type pair struct{ a, b int }

// anchors returns the most lines that occur once on each side, and in the same order.
func anchors(a, b []string) []pair {
	type count struct{ inA, inB, atB int }
	counts := make(map[string]count, len(a))
	for _, line := range a {
		counts[line] = count{inA: counts[line].inA + 1}
	}
	for i, line := range b {
		if c, ok := counts[line]; ok {
			counts[line] = count{c.inA, c.inB + 1, i}
		}
	}
	// ends[n] is the lowest end of a rising sequence of n+1 positions in b.
	type link struct {
		pair
		before *link
	}
	var ends []*link
	for i, line := range a {
		if c := counts[line]; c.inA == 1 && c.inB == 1 {
			l := &link{pair: pair{i, c.atB}}
			n := sort.Search(len(ends), func(n int) bool { return ends[n].b > l.b })
			if n > 0 {
				l.before = ends[n-1]
			}
			if n == len(ends) {
				ends = append(ends, nil)
			}
			ends[n] = l
		}
	}
	if len(ends) == 0 {
		return nil
	}
	longest := make([]pair, len(ends))
	l := ends[len(ends)-1]
	for n := len(ends) - 1; l != nil; n-- {
		longest[n] = l.pair
		l = l.before
	}
	return longest
}
