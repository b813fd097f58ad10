// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package mvcc

import (
	"math/rand/v2"
	"testing"
)

const valueBytes = 1000

func newValue() *Version {
	v := new(Version)
	v.SetEncoded(make([]byte, valueBytes))
	return v
}

// cached counts the values in memory.
func cached(vs []*Version) int64 {
	var n int64
	for _, v := range vs {
		if v.Encoded() != nil {
			n++
		}
	}
	return n
}

// TestCacheKeepsWhatIsRead writes many more values than the cache holds. The few that are read in between must stay.
func TestCacheKeepsWhatIsRead(t *testing.T) {
	c := NewCache(100 * valueBytes)
	read, written := []*Version{newValue(), newValue(), newValue()}, []*Version{}
	for _, v := range read {
		c.Add([]Write{{Version: v}})
	}
	for range 10_000 {
		for _, v := range read {
			v.Touch()
		}
		v := newValue()
		written = append(written, v)
		c.Add([]Write{{Version: v}})
	}
	if n := cached(read); n != int64(len(read)) {
		t.Errorf("%d of %d values that were read are in memory", n, len(read))
	}
	if n := cached(append(written, read...)); n < 90 || n > 100 {
		t.Errorf("%d values are in memory, of 100 that have room", n)
	}
}

// TestCacheEvictsReplaced overwrites a few keys many times. Only their newest values are worth memory, and the older
// values that watchers may still want.
func TestCacheEvictsReplaced(t *testing.T) {
	c := NewCache(800 * valueBytes)
	keys, all := make([]*Version, 10), []*Version{}
	for i := range 10_000 {
		v := newValue()
		all = append(all, v)
		v.Touch()
		c.Add([]Write{{Version: v, Replaced: keys[i%len(keys)]}})
		keys[i%len(keys)] = v
	}
	if n := cached(keys); n != int64(len(keys)) {
		t.Errorf("%d of %d newest values are in memory", n, len(keys))
	}
	if n := cached(all); n > 800/recentPart {
		t.Errorf("%d values of %d keys are in memory", n, len(keys))
	}
}

// TestCacheCounts compares the cache's own figures with the values in memory after random calls.
func TestCacheCounts(t *testing.T) {
	c := NewCache(64 * valueBytes)
	rng := rand.New(rand.NewPCG(1, 2))
	var all []*Version
	newest := make([]*Version, 200)
	for i := range 20_000 {
		key := rng.IntN(len(newest))
		switch old := newest[key]; {
		case old == nil || rng.IntN(3) == 0:
			v := newValue()
			if rng.IntN(10) == 0 {
				v = new(Version) // a tombstone
			}
			c.Add([]Write{{Version: v, Replaced: old}})
			newest[key] = v
			all = append(all, v)
		default:
			v := all[rng.IntN(len(all))]
			v.Touch()
			if v.Size > 0 {
				c.Fill(v, make([]byte, valueBytes))
			}
		}
		if i%100 == 0 {
			if n := cached(all); c.Bytes() != n*valueBytes || n > 64 {
				t.Fatalf("after %d calls the cache counts %d bytes, and %d values are in memory", i, c.Bytes(), n)
			}
		}
	}
	if c.Clear(); c.Bytes() != 0 || cached(all) != 0 {
		t.Errorf("after Clear, the cache counts %d bytes, and %d values are in memory", c.Bytes(), cached(all))
	}
}

// TestCrowdedCache checks that a store which is larger than the cache spends memory only on values that are read.
func TestCrowdedCache(t *testing.T) {
	const limit = 80 * valueBytes
	c, read, unread := NewCache(limit), []*Version{}, []*Version{}
	for i := range 200 {
		c.SetStoreBytes(int64(i) * limit / 65)
		v := newValue()
		if i%20 == 0 {
			v.Touch()
			read = append(read, v)
		} else {
			unread = append(unread, v)
		}
		c.Add([]Write{{Version: v}})
		if i == 60 && cached(unread) != int64(len(unread)) {
			t.Errorf("a small store keeps %d of %d values", cached(unread), len(unread))
		}
	}
	if n := cached(read); n != int64(len(read)) {
		t.Errorf("%d of %d values that were read are in memory", n, len(read))
	}
	if n := cached(unread); n > limit/recentPart/valueBytes {
		t.Errorf("%d values are in memory that nobody has read", n)
	}
}

// TestCrowdedCacheKeepsSmallUpdates renews Leases among far more Pods than the cache holds. The next renewal needs each
// Lease as prev_kv.
func TestCrowdedCacheKeepsSmallUpdates(t *testing.T) {
	c := NewCache(80 * valueBytes)
	write := func(number int64, size int) *Version {
		v := &Version{Meta: Meta{Number: number}}
		v.SetEncoded(make([]byte, size))
		c.Add([]Write{{Version: v}})
		return v
	}
	var leases, others []*Version
	for i := range 100 {
		c.SetStoreBytes(int64(i) * 4 * valueBytes)
		leases = append(leases, write(2, 450))
		others = append(others, write(1, 450), write(2, smallBytes+1))
	}
	if n := cached(leases); n != int64(len(leases)) {
		t.Errorf("%d of %d Leases are in memory", n, len(leases))
	}
	if n := cached(others[:len(others)-20]); n > 0 {
		t.Errorf("%d new or large values are in memory that nobody has read", n)
	}
}
