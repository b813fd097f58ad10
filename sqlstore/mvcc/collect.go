// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package mvcc

import (
	"slices"
	"sync"
)

const (
	// maxKeysBytes is the size up to which the buffers for a Collector's keys grow, unless a key is larger.
	maxKeysBytes = 64 << 10
	// maxReusedPairs bounds the memory that a released Collector keeps.
	maxReusedPairs = 2048
)

// Collector has the memory of collected pairs. A page of 500 keys would otherwise leave 60 kB of garbage.
type Collector struct {
	pairs []Pair
	keys  []byte // the newest of the buffers that have the pairs' keys
}

var collectors = sync.Pool{New: func() any { return new(Collector) }}

// NewCollector returns a Collector, which the caller should release.
func NewCollector() *Collector { return collectors.Get().(*Collector) }

// Release ends the use of the Collector, and of the pairs and keys that it has returned.
func (c *Collector) Release() {
	if cap(c.pairs) <= maxReusedPairs && cap(c.keys) <= maxKeysBytes {
		clear(c.pairs)
		c.pairs, c.keys = c.pairs[:0], c.keys[:0]
		collectors.Put(c)
	}
}

// Collect is View.Collect in the Collector's memory. It may be called once.
func (c *Collector) Collect(w *View, key, end []byte, rev, limit int64) []Pair {
	switch {
	case len(end) == 0:
	case limit > 0:
		c.pairs = slices.Grow(c.pairs, int(min(limit, 1024)))
	case rev == w.Revision: // otherwise it takes long to count
		c.pairs = slices.Grow(c.pairs, int(w.Count(key, end, rev)))
	}
	w.Each(key, end, rev, func(key string, v *Meta) bool {
		c.pairs = append(c.pairs, Pair{Key: c.keep(key)})
		c.pairs[len(c.pairs)-1].Version = *v // in place, because a second copy shows in the time of a list
		return limit == 0 || int64(len(c.pairs)) < limit
	})
	return c.pairs
}

// keep returns a copy of a key.
func (c *Collector) keep(key string) string {
	if len(c.keys)+len(key) > cap(c.keys) {
		c.keys = make([]byte, 0, max(len(key), min(2*cap(c.keys), maxKeysBytes)))
	}
	c.keys = append(c.keys, key...)
	return StringOf(c.keys[len(c.keys)-len(key):])
}

// Collect returns up to limit keys of the range at rev in key order. A limit of 0 means no limit. The caller may keep
// the pairs.
func (w *View) Collect(key, end []byte, rev, limit int64) []Pair {
	return new(Collector).Collect(w, key, end, rev, limit)
}
