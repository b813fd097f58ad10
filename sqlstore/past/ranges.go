// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"bytes"
	"context"
	"sort"
)

// A namespace has a range of keys in each resource, and a cluster may have hundreds of resources. This file lets one
// query have all those ranges.

// Range is a range of keys as in etcd's RangeRequest. Without an end, it is a single key.
type Range struct{ Key, End []byte }

// Limit returns the first key after a range that has an end, or is a single key.
func (r Range) Limit() []byte {
	if len(r.End) == 0 {
		return append(bytes.Clone(r.Key), 0)
	}
	return r.End
}

// Ordered says whether ranges follow each other without an overlap, as QueryOf needs them.
func Ordered(ranges []Range) bool {
	if len(ranges) == 1 {
		return true
	}
	var previous []byte
	for _, r := range ranges {
		if bytes.Compare(r.Key, previous) < 0 {
			return false
		}
		previous = r.Limit()
		if bytes.Compare(previous, r.Key) <= 0 {
			return false
		}
	}
	return len(ranges) > 0
}

// QueryOf returns a query for the keys of ranges that are Ordered.
func QueryOf(ranges []Range) Query {
	first, last := ranges[0], ranges[len(ranges)-1]
	if len(ranges) == 1 {
		return Query{Key: first.Key, End: first.End}
	}
	return Query{Key: first.Key, End: last.Limit(), ranges: ranges}
}

// Ranges returns the ranges in which a key can be selected.
func (q *Query) Ranges() []Range {
	if q.ranges == nil {
		return []Range{{q.Start(), q.End}}
	}
	return q.ranges
}

// touches says whether the keys from first to last are not all in a gap between two ranges.
func (q *Query) touches(first, last []byte) bool {
	if q.ranges == nil {
		return true
	}
	after := sort.Search(len(q.ranges), func(i int) bool { return bytes.Compare(q.ranges[i].Key, last) > 0 })
	if after == 0 {
		return false
	}
	r := q.ranges[after-1]
	if len(r.End) == 0 {
		return bytes.Compare(first, r.Key) <= 0
	}
	return bytes.Compare(first, r.End) < 0
}

// anyResource begins a range of several resources.
var anyResource = []byte("/")

// beginning returns the key that stands for a range in OldestOfRange, Named and Crowded.
func (r Range) beginning() []byte {
	if len(r.End) == 0 || bytes.HasSuffix(r.Key, []byte("/")) {
		return r.Key
	}
	return anyResource // it lies between two resources
}

// Latest returns the key with which OldestOfRange, Named and Crowded answer for a whole query. Of several ranges, the
// one counts whose history begins last.
func (s *Store) Latest(ctx context.Context, q *Query) (key []byte, err error) {
	if q.ranges == nil {
		return q.Key, nil
	}
	rows, err := s.completeRows(ctx)
	if err != nil {
		return nil, err
	}
	highest := int64(-1)
	for _, r := range q.ranges {
		if oldest := s.oldestOfRange(rows, r.beginning()); oldest > highest {
			key = r.beginning()
			highest = oldest
		}
	}
	return key, nil
}

// Apart returns the positions of the ranges whose histories may begin later than those of most resources: Secrets,
// crowded resources, and those that are kept for a shorter time.
func (s *Store) Apart(ctx context.Context, ranges []Range) (positions []int64, err error) {
	rows, err := s.completeRows(ctx)
	if err != nil {
		return nil, err
	}
	for i, r := range ranges {
		if hasSeveral(r.beginning()) {
			continue
		}
		if resource := ResourceOfRange(r.Key); !s.countsAmongSeveral(resource) || s.isCrowded(rows, resource) {
			positions = append(positions, int64(i))
		}
	}
	return positions, nil
}
