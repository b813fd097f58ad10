// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package mvcc

import "keelson.io/keelson/sqlstore/index"

// Tree maps keys to their entries. As in index.Tree, one goroutine writes the tree, and any number read its snapshots.
// The data of an item is the key's last write, and the item's ref points to the earlier writes, if there are any.
type Tree struct{ items *index.Tree[*[]Meta] }

// packedBytes is the most that a packed Meta takes.
const packedBytes = 70

// BuildTree returns the tree of entries whose keys ascend strictly.
func BuildTree(entries []*Entry) Tree {
	var b index.Builder[*[]Meta]
	for _, e := range entries {
		b.Append(e.Key, e.liveness(), e.last.pack(make([]byte, 0, packedBytes)), e.ref())
	}
	return Tree{b.Tree()}
}

func (e *Entry) liveness() index.Liveness {
	if e.last.Tombstone() {
		return index.Dead
	}
	return index.Live
}

func (e *Entry) ref() *[]Meta {
	if len(e.earlier) == 0 {
		return nil
	}
	return new(e.earlier)
}

// unpack sets the entry to an item of the tree.
func (e *Entry) unpack(key string, data []byte, earlier *[]Meta) {
	e.Key, e.earlier = key, nil
	e.last.unpack(data)
	if earlier != nil {
		e.earlier = *earlier
	}
}

// Snapshot returns a read-only tree with the current entries, in O(1).
func (t Tree) Snapshot() Tree { return Tree{t.items.Snapshot()} }

// Live returns the number of keys whose last write is no tombstone.
func (t Tree) Live() int { return t.items.Live() }

// Count is Live for the keys with lo <= key < hi, in O(log n). An empty hi means no upper end.
func (t Tree) Count(lo, hi string) int { return t.items.Count(lo, hi) }

// Get returns the entry of a key, whose Key is the given string. For a missing key, it returns the zero Entry, which
// exists at no revision.
func (t Tree) Get(key string) (e Entry, found bool) {
	data, earlier, found := t.items.Get(key)
	if found {
		e.unpack(key, data, earlier)
	}
	return e, found
}

// Set adds or replaces an entry. It copies the key.
func (t Tree) Set(e *Entry) {
	t.items.Set(e.Key, e.liveness(), e.last.pack(make([]byte, 0, packedBytes)), e.ref())
}

// Delete removes the entry of a key.
func (t Tree) Delete(key string) { t.items.Delete(key) }

// Scan calls fn for each entry with lo <= key < hi in key order, also for deleted keys, until fn returns false. A scan
// makes no garbage, so the entry and its Key are valid only during the call. Entry.Clone returns a copy to keep.
func (t Tree) Scan(lo, hi string, fn func(*Entry) bool) { t.items.Ascend(lo, hi, unpacking(fn)) }

// unpacking returns a visitor of items that passes them to fn, all in the same Entry.
func unpacking(fn func(*Entry) bool) func(key, data []byte, earlier *[]Meta) bool {
	var e Entry
	return func(key, data []byte, earlier *[]Meta) bool {
		e.unpack(StringOf(key), data, earlier)
		return fn(&e)
	}
}
