// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

// baseCache keeps bases in some form, up to a limit of bytes. It evicts any of them: scans and writes go round the same
// bases again and again, and would always miss the one that was used least recently.
type baseCache[T any] struct {
	limit, bytes int
	byID         map[int64]cachedBase[T]
}

type cachedBase[T any] struct {
	base  T
	bytes int
}

// cachedBaseBytes is the memory of an entry without its base, about.
const cachedBaseBytes = 128

func (c *baseCache[T]) get(id int64) (T, bool) {
	e, ok := c.byID[id]
	return e.base, ok
}

// put adds a base that the cache does not have. A base beyond the limit is kept alone.
func (c *baseCache[T]) put(id int64, base T, bytes int) {
	c.bytes += bytes + cachedBaseBytes
	for other := range c.byID {
		if c.bytes <= c.limit {
			break
		}
		c.drop(other)
	}
	if c.byID == nil {
		c.byID = map[int64]cachedBase[T]{}
	}
	c.byID[id] = cachedBase[T]{base, bytes + cachedBaseBytes}
}

func (c *baseCache[T]) drop(id int64) {
	c.bytes -= c.byID[id].bytes
	delete(c.byID, id)
}
