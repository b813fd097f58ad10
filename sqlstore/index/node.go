// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package index

import (
	"math/bits"
	"slices"
)

const (
	// maxItems is the maximum number of items of a leaf, and of children of an inner node, between two calls. A full
	// leaf that is merged with an underfull one must fit into the bits of node.dead.
	maxItems = 47
	// minItems is the number below which a node is merged with its sibling. It is well below half of maxItems, so that
	// a key that is repeatedly added and removed does not split and merge the same node each time.
	minItems = 12
	// builtItems is the size up to which Builder fills nodes.
	builtItems = 36
	// maxBytes is the size of a leaf's records above which each write splits the leaf, until it has a single item.
	maxBytes = 8 << 10
)

// node is a leaf, which has records and refs, or an inner node, which has bounds and kids. bounds[i] is at most the
// lowest key below kids[i] and above every key below kids[i-1]. A search never reads bounds[0], since the first child
// holds all keys below bounds[1].
type node[R any] struct {
	generation       uint64 // the tree that may change this node; see Tree.generation
	boundsGeneration uint64 // the same for the array of bounds, which copies share
	live             int    // live items in this subtree
	dead             uint64 // leaf: bit i is set when item i is dead
	records          records
	refs             []R
	bounds           []string
	kids             []*node[R]
}

func newInner[R any](generation uint64, kids ...*node[R]) *node[R] {
	n := &node[R]{generation: generation, boundsGeneration: generation, kids: slices.Clone(kids)}
	for _, kid := range kids {
		n.bounds = append(n.bounds, kid.lowerBound())
	}
	n.countLive()
	return n
}

func (n *node[R]) isLeaf() bool { return n.kids == nil }

func (n *node[R]) items() int { return len(n.refs) + len(n.kids) }

// overfull says whether the node must be split.
func (n *node[R]) overfull() bool {
	return n.items() > maxItems || (len(n.records) > maxBytes && n.items() > 1)
}

// lowerBound returns the bound for a new node in its parent.
func (n *node[R]) lowerBound() string {
	if !n.isLeaf() {
		return n.bounds[0]
	}
	var first record
	n.records.cut(&first)
	return string(first.suffix)
}

// childFor returns the index of the child whose subtree has, or would have, key.
func (n *node[R]) childFor(key string) int {
	lo, hi := 1, len(n.bounds)
	for lo < hi {
		mid := int(uint(lo+hi) >> 1)
		if n.bounds[mid] <= key {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo - 1
}

// rank returns the number of live items below key.
func (n *node[R]) rank(key string) int {
	rank := 0
	for !n.isLeaf() {
		i := n.childFor(key)
		for _, kid := range n.kids[:i] {
			rank += kid.live
		}
		n = n.kids[i]
	}
	i := n.records.find(key).index
	return rank + i - bits.OnesCount64(n.dead&lowBits(i))
}

// walk is a call of Tree.Ascend or Tree.AscendLive.
type walk[R any] struct {
	dead bool // dead items are visited, too
	fn   func(key, data []byte, ref R) bool
	key  []byte // of the current item
}

// ascend visits a range within a subtree. It returns false if fn did. Only the ends of the range are compared with
// keys.
func (w *walk[R]) ascend(n *node[R], lo, hi string) bool {
	if n.live == 0 && !w.dead {
		return true
	}
	if n.isLeaf() {
		return w.ascendLeaf(n, lo, hi)
	}
	first, last := n.childFor(lo), len(n.kids)-1
	if hi != "" {
		last = n.childFor(hi)
	}
	for i := first; i <= last; i++ {
		from, to := "", ""
		if i == first {
			from = lo
		}
		if i == last {
			to = hi
		}
		if !w.ascend(n.kids[i], from, to) {
			return false
		}
	}
	return true
}

func (w *walk[R]) ascendLeaf(n *node[R], lo, hi string) bool {
	end := n.items()
	if hi != "" {
		end = n.records.find(hi).index
	}
	first := n.records.find(lo)
	w.key = append(w.key[:0], lo[:first.before]...) // all that the first record needs of the key before
	var r record
	for i, rest := first.index, n.records[first.start:]; i < end; i++ {
		rest = rest.cut(&r)
		w.key = r.keyAfter(w.key)
		wanted := w.dead || n.dead>>i&1 == 0
		if wanted && !w.fn(w.key, r.data, n.refs[i]) {
			return false
		}
	}
	return true
}

// countLive computes live from the items or children.
func (n *node[R]) countLive() {
	n.live = len(n.refs) - bits.OnesCount64(n.dead)
	for _, kid := range n.kids {
		n.live += kid.live
	}
}

// setItem adds or replaces an item of a leaf.
func (n *node[R]) setItem(key string, live Liveness, data []byte, ref R) {
	p := n.records.find(key)
	n.records = n.records.with(&p, key, data)
	if p.found {
		n.refs[p.index] = ref
	} else {
		n.refs = slices.Insert(n.refs, p.index, ref)
		low := lowBits(p.index)
		n.dead = n.dead&low | (n.dead&^low)<<1
	}
	n.setLiveness(p.index, live)
}

// setLiveness marks item i of a leaf.
func (n *node[R]) setLiveness(i int, live Liveness) {
	if live == Live {
		n.dead &^= 1 << i
	} else {
		n.dead |= 1 << i
	}
	n.countLive()
}

// removeItem takes an existing item out of a leaf.
func (n *node[R]) removeItem(key string) {
	p := n.records.find(key)
	n.records = n.records.without(&p)
	n.refs = slices.Delete(n.refs, p.index, p.index+1)
	low := lowBits(p.index)
	n.dead = n.dead&low | n.dead>>1&^low
	n.countLive()
}

// split moves the upper half of the items or children to a new node of the same generation, and returns that node.
func (n *node[R]) split() *node[R] {
	half := n.items() / 2
	right := &node[R]{generation: n.generation, boundsGeneration: n.generation}
	if n.isLeaf() {
		n.records, right.records = n.records.split(half)
		n.refs, right.refs = halves(n.refs, half)
		n.dead, right.dead = n.dead&lowBits(half), n.dead>>half
	} else {
		n.bounds, right.bounds = halves(n.bounds, half)
		n.kids, right.kids = halves(n.kids, half)
	}
	n.countLive()
	right.countLive()
	return right
}

// halves returns copies of the first n elements and of the others. The copies have no unused room.
func halves[T any](s []T, n int) (left, right []T) { return slices.Clone(s[:n]), slices.Clone(s[n:]) }

// absorb appends the items or children of the next node, which stays unchanged. bound is that of next in their parent.
func (n *node[R]) absorb(next *node[R], bound string) {
	if n.isLeaf() {
		n.dead |= next.dead << n.items()
		n.records = slices.Concat(n.records, next.records)
		n.refs = slices.Concat(n.refs, next.refs)
	} else {
		n.bounds = slices.Concat(n.bounds, []string{bound}, next.bounds[1:])
		n.kids = slices.Concat(n.kids, next.kids)
	}
	n.countLive()
}

// lowBits returns a word whose lowest i bits are set.
func lowBits(i int) uint64 { return 1<<i - 1 }
