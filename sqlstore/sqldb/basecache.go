// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import "sync/atomic"

// baseCache keeps bases in some form, up to a limit of bytes. It evicts any of them: scans and writes go round the same
// bases again and again, and would always miss the one that was used least recently.
type baseCache[T any] struct {
	limit, bytes int
	total        *atomic.Int64 // of all caches of a DB, or nil
	byID         map[int64]cachedBase[T]
	evicted      T // see reuse
}

type cachedBase[T any] struct {
	base  T
	bytes int
}

const (
	// cachedBaseBytes is the memory of an entry without its base, about.
	cachedBaseBytes = 128
	// reusedBytes bounds the memory that is used again. A small base would waste more.
	reusedBytes = 32 << 10
)

func (c *baseCache[T]) get(id int64) (T, bool) {
	e, ok := c.byID[id]
	return e.base, ok
}

// reuse gives away a base that was evicted, or the zero value. With more bases than the cache has room for, each row
// would otherwise leave one as garbage.
func (c *baseCache[T]) reuse() T {
	var none T
	base := c.evicted
	c.evicted = none
	return base
}

// put adds a base that the cache does not have. A base beyond the limit is kept alone.
func (c *baseCache[T]) put(id int64, base T, bytes int) {
	c.grow(bytes + cachedBaseBytes)
	for other, e := range c.byID {
		if c.bytes <= c.limit {
			break
		}
		c.drop(other)
		if e.bytes <= reusedBytes {
			c.evicted = e.base
		}
	}
	if c.byID == nil {
		c.byID = map[int64]cachedBase[T]{}
	}
	c.byID[id] = cachedBase[T]{base, bytes + cachedBaseBytes}
}

func (c *baseCache[T]) drop(id int64) {
	c.grow(-c.byID[id].bytes)
	delete(c.byID, id)
}

func (c *baseCache[T]) clear() {
	c.grow(-c.bytes)
	c.byID = nil
}

func (c *baseCache[T]) grow(bytes int) {
	c.bytes += bytes
	if c.total != nil {
		c.total.Add(int64(bytes))
	}
}
