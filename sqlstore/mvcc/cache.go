// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package mvcc

import (
	"slices"
	"sync"
	"sync/atomic"

	"keelson.io/keelson/sqlstore/wire"
)

// New values may take a part of a Cache, given as a divisor of its limit, up to maxRecentBytes. The queue of recent
// values is always full, and watchers get most values before SQLite has committed them.
const (
	recentPart     = 8
	maxRecentBytes = 2 << 20
)

// smallBytes is the size up to which an updated value is kept for the next update's watchers, which want it as prev_kv.
// Most writes of a cluster renew such values, and a read from SQLite costs nearly as much for them as for large ones.
const smallBytes = 1 << 10

// lookupsAtOnce bounds the values that a long list looks up while it holds the lock, for which apply may wait.
const lookupsAtOnce = 128

// Cache has the values in memory, as encoded KeyValues. It holds each new value until SQLite has committed its row, and
// bounds the bytes of the others. Only live values that are read are worth much memory, so a value must prove itself,
// as in S3-FIFO (Yang et al. 2023):
//
//   - A value enters the queue of recent values, where watchers that are slightly behind find it.
//   - At the end of that queue it is evicted if its key was written again. Otherwise it is kept if it was read. One
//     that nobody has read needs free room, and a store that fits into the cache, unless it is a small update.
//   - Kept values form a ring. When the ring's hand passes a value, it keeps the value if it was read since the last
//     pass, and evicts it otherwise. A kept value is evicted at once when its key is written again.
type Cache struct {
	recentLimit, keptLimit int64 // bytes
	view                   func() *View
	committed              atomic.Int64 // the last row that SQLite has

	mu                     sync.Mutex
	values                 map[int64]*value // by row
	pending                []write          // that SQLite has not committed, oldest first
	recent                 []*value         // oldest first
	kept                   []*value         // the ring
	hand                   int              // in kept
	recentBytes, keptBytes int64
	crowded                bool // the store is larger than the cache
}

// value is a value in a Cache.
type value struct {
	data          []byte
	seq, revision int64
	sub           int32
	place         int32 // the index in the ring plus 1, or 0
	smallUpdate   bool
	touched       bool // read since the cache last looked at it
	everTouched   bool
	replaced      bool // SQLite has a newer write of the key
	filled        bool // read from SQLite, and so perhaps replaced before it came here
}

// Use tells a Cache whether a read makes a value worth keeping.
type Use uint8

const (
	// Passing is the use by watchers and lists, which get each value once.
	Passing Use = iota
	// Wanted is the use by a client that may read the value again.
	Wanted
)

func (v *value) note(use Use) {
	if use == Wanted {
		v.touched, v.everTouched = true, true
	}
}

func (v *value) size() int64 { return int64(len(v.data)) }

// write is a write whose row SQLite has not committed.
type write struct{ seq, replacedSeq int64 }

// NewCache returns a cache that holds up to limit bytes of committed values. view returns the newest published state,
// without blocking.
func NewCache(limit int64, view func() *View) *Cache {
	recent := min(limit/recentPart, maxRecentBytes)
	return &Cache{recentLimit: recent, keptLimit: limit - recent, view: view, values: map[int64]*value{}}
}

// Add holds the value of a new write, which is nil for a tombstone. replacedSeq is the row of the key's version before,
// or 0.
func (c *Cache) Add(m *Meta, data []byte, replacedSeq int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pending = append(c.pending, write{m.Seq, replacedSeq})
	if data != nil {
		c.insert(m, data)
	}
}

func (c *Cache) insert(m *Meta, data []byte) *value {
	v := &value{data: data, seq: m.Seq, revision: m.Revision, sub: m.Sub, smallUpdate: m.Number > 1 && len(data) <= smallBytes}
	c.values[m.Seq] = v
	return v
}

// Commit says that SQLite has the rows up to lastSeq. Their values may be evicted from now on, and the kept values that
// they replaced are evicted immediately.
func (c *Cache) Commit(lastSeq int64) {
	c.committed.Store(lastSeq)
	for c.commitNext(lastSeq) { // readers need not wait for the end of a large transaction
	}
}

// commitNext releases the oldest pending write, and returns false if none is left up to lastSeq.
func (c *Cache) commitNext(lastSeq int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.pending) == 0 || c.pending[0].seq > lastSeq {
		return false
	}
	w := c.pending[0]
	if c.pending = c.pending[1:]; len(c.pending) == 0 {
		c.pending = nil
	}
	if old := c.values[w.replacedSeq]; old != nil {
		old.replaced = true
		if old.place > 0 {
			c.remove(old)
		}
	}
	if v := c.values[w.seq]; v != nil {
		c.enqueue(v)
	}
	return true
}

// Committed returns the last row that SQLite has.
func (c *Cache) Committed() int64 { return c.committed.Load() }

// Get returns the value of a write, or nil if it is not in memory. The caller must not change the bytes.
func (c *Cache) Get(m *Meta) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.get(m, Passing)
}

// GetAll is Get for each pair.
func (c *Cache) GetAll(pairs []Pair, use Use) [][]byte {
	out := make([][]byte, 0, len(pairs))
	for some := range slices.Chunk(pairs, lookupsAtOnce) {
		c.mu.Lock()
		for i := range some {
			out = append(out, c.get(&some[i].Version, use))
		}
		c.mu.Unlock()
	}
	return out
}

func (c *Cache) get(m *Meta, use Use) []byte {
	v := c.values[m.Seq]
	if v == nil || v.revision != m.Revision || v.sub != m.Sub { // a restore may have given the row to another write
		return nil
	}
	v.note(use)
	return v.data
}

// Fill adds a value that was read from SQLite.
func (c *Cache) Fill(m *Meta, data []byte, use Use) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.values[m.Seq] == nil {
		v := c.insert(m, data)
		v.filled = true
		v.note(use)
		c.enqueue(v)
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
		if !v.everTouched && !v.smallUpdate {
			c.remove(v)
		}
	}
}

// enqueue puts a value at the end of the queue, and takes what exceeds the queue's part from its beginning.
func (c *Cache) enqueue(v *value) {
	c.recent = append(c.recent, v)
	c.recentBytes += v.size()
	for c.recentBytes > c.recentLimit {
		oldest := c.recent[0]
		c.recent[0] = nil
		c.recent = c.recent[1:]
		c.recentBytes -= oldest.size()
		c.choose(oldest)
	}
}

// choose keeps or evicts a value that leaves the queue.
func (c *Cache) choose(v *value) {
	mayStayUnread := (!c.crowded || v.smallUpdate) && c.keptBytes+v.size() <= c.keptLimit
	wanted := v.touched || mayStayUnread
	if !wanted || c.isReplaced(v) {
		delete(c.values, v.seq)
		return
	}
	v.touched = false
	c.kept = append(c.kept, v)
	v.place = int32(len(c.kept))
	c.keptBytes += v.size()
	for c.keptBytes > c.keptLimit {
		c.turn()
	}
}

// isReplaced says whether the key of a value was written again.
func (c *Cache) isReplaced(v *value) bool {
	if v.replaced || !v.filled {
		return v.replaced
	}
	kv, _ := wire.ParseKeyValue(v.data) // the store has encoded it
	e, _ := c.view().Tree.Get(StringOf(kv.Key))
	return e.last.Seq != v.seq
}

// turn advances the hand by one value.
func (c *Cache) turn() {
	if c.hand >= len(c.kept) {
		c.hand = 0
	}
	v := c.kept[c.hand]
	if v.touched {
		v.touched = false
		c.hand++
		return
	}
	c.remove(v)
}

// remove evicts a value of the ring. The last one takes its place.
func (c *Cache) remove(v *value) {
	last := len(c.kept) - 1
	moved := c.kept[last]
	moved.place = v.place
	c.kept[v.place-1] = moved
	c.kept[last] = nil
	c.kept = c.kept[:last]
	c.keptBytes -= v.size()
	delete(c.values, v.seq)
}

// HasRoom says whether a value that nobody has read is kept, without the eviction of another one.
func (c *Cache) HasRoom(m *Meta) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.crowded && c.recentBytes+c.keptBytes+int64(m.Size) <= c.keptLimit
}

// Bytes returns the size of the cached values that SQLite has, too.
func (c *Cache) Bytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.recentBytes + c.keptBytes
}

// Reset drops all values, for a database that has the rows up to lastSeq.
func (c *Cache) Reset(lastSeq int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.committed.Store(lastSeq)
	c.values = map[int64]*value{}
	c.pending, c.recent, c.kept, c.hand = nil, nil, nil, 0
	c.recentBytes, c.keptBytes = 0, 0
}
