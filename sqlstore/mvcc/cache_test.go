// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package mvcc

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"keelson.io/keelson/sqlstore/wire"
)

const valueBytes = 1000

// cachedTree uses a cache as the store does.
type cachedTree struct {
	*Cache
	tree Tree
	seq  int64
}

func newCachedTree(limit int64) *cachedTree {
	c := &cachedTree{tree: BuildTree(nil)}
	c.Cache = NewCache(limit, func() *View { return &View{Tree: c.tree} })
	return c
}

// encoded returns a KeyValue of exactly the version's size, which must be 0 or between 200 and 16,000 bytes.
func encoded(p Pair) []byte {
	if p.Version.Tombstone() {
		return nil
	}
	kv := p.Version.Metadata(p.Key)
	kv.Value = make([]byte, p.Version.Size)
	kv.Value = kv.Value[wire.SizeKeyValue(kv)-len(kv.Value):]
	return wire.AppendKeyValue(nil, kv)
}

// apply writes a value of a size, or a tombstone for the size 0.
func (c *cachedTree) apply(key string, size int32) Pair {
	c.seq++
	e, known := c.tree.Get(key)
	prev := *e.Last()
	p := Pair{key, Meta{Revision: c.seq, Seq: c.seq, Size: size}}
	if size > 0 {
		p.Version.Number = prev.Number + 1
	}
	if known {
		e.Add(p.Version)
	} else {
		e = NewEntry(key, p.Version)
	}
	c.tree.Set(&e)
	c.Add(&p.Version, encoded(p), prev.Seq)
	return p
}

// write applies a write and commits it.
func (c *cachedTree) write(key string, size int32) Pair {
	defer func() { c.Commit(c.seq) }()
	return c.apply(key, size)
}

// create writes a new key.
func (c *cachedTree) create() Pair { return c.write(fmt.Sprint("new", c.seq), valueBytes) }

// read reads values as a client does.
func (c *cachedTree) read(pairs ...Pair) {
	for i, data := range c.GetAll(pairs, Wanted) {
		if p := pairs[i]; data == nil && p.Version.Exists() {
			c.Fill(&p.Version, encoded(p), Wanted)
		}
	}
}

// count counts the values in memory.
func (c *cachedTree) count(pairs []Pair) (n int) {
	for _, data := range c.GetAll(pairs, Passing) {
		if data != nil {
			n++
		}
	}
	return n
}

// TestCacheHoldsUncommitted writes more than the cache holds. Nobody else has these values until they are committed.
func TestCacheHoldsUncommitted(t *testing.T) {
	c := newCachedTree(1)
	var all []Pair
	for range 3 * lookupsAtOnce {
		all = append(all, c.apply("key", valueBytes))
	}
	c.Commit(100)
	for i, data := range c.GetAll(all, Passing) {
		if held := bytes.Equal(data, encoded(all[i])); held != (all[i].Version.Seq > 100) {
			t.Errorf("row %d: in memory: %v", all[i].Version.Seq, held)
		}
	}
}

// TestCacheTellsWritesApart asks for a write of an old view, whose row a restore has given to another write.
func TestCacheTellsWritesApart(t *testing.T) {
	c := newCachedTree(1 << 20)
	m := c.create().Version
	for _, other := range []Meta{{Seq: m.Seq, Revision: m.Revision + 1}, {Seq: m.Seq, Revision: m.Revision, Sub: 1}} {
		if c.Get(&other) != nil {
			t.Errorf("%+v got the value of %+v", other, m)
		}
	}
}

// TestCacheKeepsWhatIsRead writes many more values than the cache holds. The few that are read in between must stay.
func TestCacheKeepsWhatIsRead(t *testing.T) {
	c := newCachedTree(100 * valueBytes)
	read, written := []Pair{c.create(), c.create(), c.create()}, []Pair{}
	for range 10_000 {
		c.GetAll(read, Wanted)
		written = append(written, c.create())
	}
	if n := c.count(read); n != len(read) {
		t.Errorf("%d of %d values that were read are in memory", n, len(read))
	}
	if n := c.count(append(written, read...)); n < 90 || n > 100 {
		t.Errorf("%d values are in memory, of 100 that have room", n)
	}
}

// TestCacheEvictsReplaced overwrites a few keys many times. Only their newest values are worth memory, and the older
// values that watchers may still want. That also holds after a client has read all old revisions.
func TestCacheEvictsReplaced(t *testing.T) {
	const keys = 10
	c := newCachedTree(800 * valueBytes)
	var all []Pair
	for i := range 10_000 {
		all = append(all, c.write(fmt.Sprint(i%keys), valueBytes))
		c.read(all[i])
	}
	for _, after := range []string{"the writes", "the reads"} {
		if n := c.count(all[len(all)-keys:]); n != keys {
			t.Errorf("after %s, %d of %d newest values are in memory", after, n, keys)
		}
		if n := c.count(all); n > 800/recentPart+keys {
			t.Errorf("after %s, %d values of %d keys are in memory", after, n, keys)
		}
		c.read(all...)
	}
}

// TestCacheCounts compares the cache's own figures with the values in memory after random calls.
func TestCacheCounts(t *testing.T) {
	c := newCachedTree(64 * valueBytes)
	rng := rand.New(rand.NewPCG(1, 2))
	all := []Pair{c.create()}
	for i := range 20_000 {
		switch key := fmt.Sprint(rng.IntN(200)); rng.IntN(30) {
		case 0:
			all = append(all, c.write(key, 0))
		case 1, 2, 3, 4, 5, 6, 7, 8, 9:
			all = append(all, c.write(key, valueBytes))
		default:
			c.read(all[len(all)-1-rng.IntN(min(len(all), 300))])
		}
		if i%100 == 0 {
			if n := c.count(all); c.Bytes() != int64(n)*valueBytes || n > 64 {
				t.Fatalf("after %d calls the cache counts %d bytes, and %d values are in memory", i, c.Bytes(), n)
			}
		}
	}
	c.Reset(0)
	if c.Bytes() != 0 || c.count(all) != 0 {
		t.Errorf("after Reset, the cache counts %d bytes, and %d values are in memory", c.Bytes(), c.count(all))
	}
}

// TestCrowdedCache checks that a store which is larger than the cache spends memory only on values that are read.
func TestCrowdedCache(t *testing.T) {
	const limit = 80 * valueBytes
	c, read, unread := newCachedTree(limit), []Pair{}, []Pair{}
	for i := range 200 {
		c.SetStoreBytes(int64(i) * limit / 65)
		if p := c.create(); i%20 == 0 {
			c.read(p)
			read = append(read, p)
		} else {
			unread = append(unread, p)
		}
		if i == 60 && c.count(unread) != len(unread) {
			t.Errorf("a small store keeps %d of %d values", c.count(unread), len(unread))
		}
	}
	c.read(unread[0]) // from SQLite
	read, unread = append(read, unread[0]), unread[1:]
	for range 100 {
		unread = append(unread, c.create())
	}
	if n := c.count(read); n != len(read) {
		t.Errorf("%d of %d values that were read are in memory", n, len(read))
	}
	if n := c.count(unread); n > limit/recentPart/valueBytes {
		t.Errorf("%d values are in memory that nobody has read", n)
	}
}

// TestCrowdedCacheKeepsSmallUpdates renews Leases among far more Pods than the cache holds. The next renewal needs each
// Lease as prev_kv.
func TestCrowdedCacheKeepsSmallUpdates(t *testing.T) {
	c := newCachedTree(80 * valueBytes)
	update := func(key string, size int32) Pair {
		c.write(key, size)
		return c.write(key, size)
	}
	var leases, others []Pair
	for i := range 100 {
		c.SetStoreBytes(int64(i) * 4 * valueBytes)
		leases = append(leases, update(fmt.Sprint("lease", i), 450))
		others = append(others, c.write(fmt.Sprint("event", i), 450), update(fmt.Sprint("pod", i), smallBytes+1))
	}
	if n := c.count(leases); n != len(leases) {
		t.Errorf("%d of %d Leases are in memory", n, len(leases))
	}
	if n := c.count(others[:len(others)-20]); n > 0 {
		t.Errorf("%d new or large values are in memory that nobody has read", n)
	}
}
