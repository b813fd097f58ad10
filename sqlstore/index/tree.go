// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package index

// Liveness says whether an item is counted.
type Liveness uint8

const (
	// Dead is the liveness of a key whose newest revision is a tombstone. It is kept and visited, but not counted.
	Dead Liveness = iota
	// Live is the liveness of a key that exists.
	Live
)

// Tree is an ordered map from keys to items, with counts of live items. An item has a few bytes of data, which are
// packed with its key, and a ref of type R, which points to whatever is too large to be copied by each write.
//
// One goroutine may write it. Its snapshots are read-only and may be read by any number of goroutines at the same time.
// A snapshot must reach these goroutines through a synchronised variable, such as an atomic.Pointer. The tree itself
// may be read only by its writer, or while no goroutine writes.
//
// Ranges are half open, lo <= key < hi. An empty hi means no upper end.
type Tree[R any] struct {
	root *node[R] // never nil; an empty leaf when the tree is empty
	// generation marks the nodes that this tree owns and may change in place. Only one tree of a family of snapshots
	// ever writes, so a counter is enough to recognize its nodes. Snapshots have generation 0 and own no nodes.
	generation uint64
}

// New returns an empty tree.
func New[R any]() *Tree[R] {
	const first = 1
	return &Tree[R]{root: &node[R]{generation: first}, generation: first}
}

// Live returns the number of live items.
func (t *Tree[R]) Live() int { return t.root.live }

// Snapshot returns a read-only tree with the current items, in O(1). Writing to it panics. A snapshot of a snapshot is
// the snapshot itself.
func (t *Tree[R]) Snapshot() *Tree[R] {
	if t.generation == 0 {
		return t
	}
	t.generation++
	return &Tree[R]{root: t.root}
}

// Get returns the item of a key. The caller must not change data.
func (t *Tree[R]) Get(key string) (data []byte, ref R, found bool) {
	n := t.root
	for !n.isLeaf() {
		n = n.kids[n.childFor(key)]
	}
	p := n.records.find(key)
	if !p.found {
		return nil, ref, false
	}
	return p.data, n.refs[p.index], true
}

// Set puts an item under a key. It copies key and data.
func (t *Tree[R]) Set(key string, live Liveness, data []byte, ref R) {
	t.mustBeWritable()
	t.root = t.own(t.root)
	t.set(t.root, key, live, data, ref)
	if t.root.overfull() {
		t.root = newInner(t.generation, t.root)
		t.splitOverfull(t.root, 0)
	}
}

// Delete removes key from the tree, if it is there. The key is not kept.
func (t *Tree[R]) Delete(key string) {
	t.mustBeWritable()
	// Search first, so that a missing key does not cost a copy of its path.
	if _, _, found := t.Get(key); !found {
		return
	}
	t.root = t.own(t.root)
	t.remove(t.root, key)
	if !t.root.isLeaf() && t.root.items() == 1 {
		t.root = t.root.kids[0]
	}
}

// Count returns the number of live items with lo <= key < hi, in O(log n).
func (t *Tree[R]) Count(lo, hi string) int {
	if hi != "" && hi <= lo {
		return 0
	}
	upper := t.root.live
	if hi != "" {
		upper = t.root.rank(hi)
	}
	if lo == "" {
		return upper
	}
	return upper - t.root.rank(lo)
}

// Ascend calls fn for every item with lo <= key < hi, dead ones included, in ascending order, until fn returns false.
// fn must change neither its arguments nor the tree. The bytes of key are valid only during the call.
func (t *Tree[R]) Ascend(lo, hi string, fn func(key, data []byte, ref R) bool) {
	w := walk[R]{dead: true, fn: fn}
	w.ascend(t.root, lo, hi)
}

// AscendLive is Ascend without the dead items. It passes over them in no time, however many they are.
func (t *Tree[R]) AscendLive(lo, hi string, fn func(key, data []byte, ref R) bool) {
	w := walk[R]{fn: fn}
	w.ascend(t.root, lo, hi)
}

func (t *Tree[R]) mustBeWritable() {
	if t.generation == 0 {
		// Readers of the snapshot would see a state that never existed.
		panic("index: write to a snapshot")
	}
}
