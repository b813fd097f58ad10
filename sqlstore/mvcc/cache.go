// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package mvcc

import (
	"slices"
	"sync"
	"unsafe"
)

// recentPart is the part of a Cache that new values may take, as a divisor of its limit.
const recentPart = 8

// smallBytes is the size up to which an updated value is kept for the next update's watchers, which want it as prev_kv.
// Most writes of a cluster renew such values, and a read from SQLite costs nearly as much for them as for large ones.
const smallBytes = 1 << 10

// Cache bounds the bytes of the values in memory that SQLite has, too. Only live values that are read are worth much
// memory, so a value must prove itself, as in S3-FIFO (Yang et al. 2023):
//
//   - A value enters the queue of recent values, where watchers that are slightly behind find it.
//   - At the end of that queue it is evicted if its key was written again. Otherwise it is kept if it was read. One
//     that nobody has read needs free room, and a store that fits into the cache, unless it is a small update.
//   - Kept values form a ring. When the ring's hand passes a value, it keeps the value if it was read since the last
//     pass, and evicts it otherwise. A kept value is evicted at once when its key is written again.
//
// Eviction only clears the version's pointer; readers keep the bytes that they hold.
type Cache struct {
	recentLimit, keptLimit int64 // bytes

	mu                     sync.Mutex
	recent                 []*Version // oldest first
	kept                   []*Version // the ring
	hand                   int        // in kept
	recentBytes, keptBytes int64
	crowded                bool // the store is larger than the cache
}

// The places of a version in a Cache. A positive place is the index in the ring, plus 1.
const (
	nowhere     = 0
	amongRecent = -1
)

// Write is a write whose row SQLite has.
type Write struct {
	Version  *Version
	Replaced *Version // the key's live version before, or nil
}

// NewCache returns a cache that holds up to limit bytes.
func NewCache(limit int64) *Cache {
	return &Cache{recentLimit: limit / recentPart, keptLimit: limit - limit/recentPart}
}

// Add adds the values of new writes, and evicts the kept values that they replaced.
func (c *Cache) Add(writes []Write) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range writes {
		if old := w.Replaced; old != nil {
			old.flags.Or(replaced)
			if old.place > 0 {
				c.remove(old)
			}
		}
		if w.Version.data.Load() != nil {
			c.add(w.Version)
		}
	}
}

// SetStoreBytes tells the cache the size of all values in the store.
func (c *Cache) SetStoreBytes(bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	was := c.crowded
	if c.crowded = bytes > c.recentLimit+c.keptLimit; was || !c.crowded {
		return
	}
	for _, v := range slices.Backward(c.kept) { // remove moves only the last one
		if v.flags.Load()&everTouched == 0 && !isSmallUpdate(v) {
			c.remove(v)
		}
	}
}

// Fill gives a version the bytes of its KeyValue back, as read from SQLite, if another reader may need them.
func (c *Cache) Fill(v *Version, data []byte) {
	if v.flags.Load()&private != 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if v.data.CompareAndSwap(nil, unsafe.SliceData(data)) {
		c.add(v)
	}
}

// add puts a version at the end of the queue, and takes what exceeds the queue's part from its beginning.
func (c *Cache) add(v *Version) {
	v.place = amongRecent
	c.recent = append(c.recent, v)
	c.recentBytes += int64(v.Size)
	for c.recentBytes > c.recentLimit {
		oldest := c.recent[0]
		c.recent[0] = nil
		c.recent = c.recent[1:]
		c.recentBytes -= int64(oldest.Size)
		c.choose(oldest)
	}
}

// choose keeps or evicts a version that leaves the queue.
func (c *Cache) choose(v *Version) {
	flags := v.flags.And(^uint32(touched))
	mayStayUnread := (!c.crowded || isSmallUpdate(v)) && c.keptBytes+int64(v.Size) <= c.keptLimit
	if flags&replaced != 0 || (flags&touched == 0 && !mayStayUnread) {
		v.evict()
		return
	}
	c.kept = append(c.kept, v)
	v.place = int32(len(c.kept))
	c.keptBytes += int64(v.Size)
	for c.keptBytes > c.keptLimit {
		c.turn()
	}
}

func isSmallUpdate(v *Version) bool { return v.Number > 1 && v.Size <= smallBytes }

// turn advances the hand by one version.
func (c *Cache) turn() {
	if c.hand >= len(c.kept) {
		c.hand = 0
	}
	v := c.kept[c.hand]
	if v.flags.And(^uint32(touched))&touched != 0 {
		c.hand++
		return
	}
	c.remove(v)
}

// remove evicts a version of the ring. The last one takes its place.
func (c *Cache) remove(v *Version) {
	last := len(c.kept) - 1
	moved := c.kept[last]
	moved.place = v.place
	c.kept[v.place-1] = moved
	c.kept[last] = nil
	c.kept = c.kept[:last]
	c.keptBytes -= int64(v.Size)
	v.evict()
}

// HasRoom says whether a value that nobody has read is kept, without the eviction of another one.
func (c *Cache) HasRoom(v *Version) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.crowded && c.recentBytes+c.keptBytes+int64(v.Size) <= c.keptLimit
}

// Bytes returns the size of the cached values.
func (c *Cache) Bytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.recentBytes + c.keptBytes
}

// Clear evicts all values.
func (c *Cache) Clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, list := range [][]*Version{c.recent, c.kept} {
		for _, v := range list {
			v.evict()
		}
	}
	c.recent, c.kept, c.hand = nil, nil, 0
	c.recentBytes, c.keptBytes = 0, 0
}
