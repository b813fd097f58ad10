// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdwal

import (
	"cmp"
	"slices"
	"sort"
	"strings"
	"time"
)

// LeaseClock relates positions to times.
type LeaseClock struct {
	// Warning names the nodes whose clocks are not used, or is empty.
	Warning string
	marks   []mark
}

// mark is a renewal that the vote has confirmed. Its times differ if other ones are out of order with it, as after a
// clock was set back. So both ascend from mark to mark.
type mark struct{ position, earliest, latest int64 }

// Clock ends the collection.
func (r *Renewals) Clock() *LeaseClock {
	all := r.own
	if len(all) == 0 {
		all = r.others
	}
	slices.SortFunc(all, func(a, b renewal) int { return cmp.Compare(a.position, b.position) })
	confirmed, wrong := vote(all)
	c := &LeaseClock{marks: make([]mark, len(confirmed))}
	if len(wrong) > 0 {
		c.Warning = "the Leases of the other nodes contradict the clock of " + strings.Join(wrong, ", ") +
			", so that clock is not used to date the writes. Check the time there"
	}
	for i, one := range confirmed {
		c.marks[i] = mark{one.position, one.time, one.time}
		if i > 0 {
			c.marks[i].latest = max(one.time, c.marks[i-1].latest)
		}
	}
	for i := len(c.marks) - 2; i >= 0; i-- {
		c.marks[i].earliest = min(c.marks[i].earliest, c.marks[i+1].earliest)
	}
	return c
}

// TimeOf returns the first time by which a position is known to be written. It is zero after the last renewal.
func (c *LeaseClock) TimeOf(position int64) time.Time {
	i := sort.Search(len(c.marks), func(i int) bool { return c.marks[i].position >= position })
	if i == len(c.marks) {
		return time.Time{}
	}
	return time.UnixMilli(c.marks[i].latest)
}

// End returns the time of the last renewal. It is zero if there is none.
func (c *LeaseClock) End() time.Time {
	if len(c.marks) == 0 {
		return time.Time{}
	}
	return time.UnixMilli(c.marks[len(c.marks)-1].latest)
}

// PositionsAt returns the last position that is known to be written by a time, or 0, and the last one that may be. last
// is the end of the log.
func (c *LeaseClock) PositionsAt(at time.Time, last int64) (low, high int64) {
	if i := sort.Search(len(c.marks), func(i int) bool { return c.marks[i].latest > at.UnixMilli() }); i > 0 {
		low = c.marks[i-1].position
	}
	high = last
	if i := sort.Search(len(c.marks), func(i int) bool { return c.marks[i].earliest > at.UnixMilli() }); i < len(c.marks) {
		high = c.marks[i].position - 1
	}
	return low, max(low, high)
}
