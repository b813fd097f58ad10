// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package index

import "slices"

// own returns n if this tree may change it. Otherwise it returns a copy that shares n's records or bounds.
func (t *Tree[R]) own(n *node[R]) *node[R] {
	if n.generation == t.generation {
		return n
	}
	c := *n
	c.generation = t.generation
	c.refs, c.kids = slices.Clone(n.refs), slices.Clone(n.kids)
	return &c
}

// ownBounds ensures that this tree may change the bounds of n, a node that it owns.
func (t *Tree[R]) ownBounds(n *node[R]) {
	if n.boundsGeneration != t.generation {
		n.bounds, n.boundsGeneration = slices.Clone(n.bounds), t.generation
	}
}

// ownKid ensures that this tree may change the i-th child of n, a node that it owns, and returns the child.
func (t *Tree[R]) ownKid(n *node[R], i int) *node[R] {
	n.kids[i] = t.own(n.kids[i])
	return n.kids[i]
}

// set puts an item below n, which this tree owns. Afterwards n may be overfull, and the caller must split it.
func (t *Tree[R]) set(n *node[R], key string, live Liveness, data []byte, ref R) {
	if n.isLeaf() {
		n.setItem(key, live, data, ref)
		return
	}
	i := n.childFor(key)
	kid := t.ownKid(n, i)
	n.live -= kid.live
	t.set(kid, key, live, data, ref)
	n.live += kid.live
	t.splitOverfull(n, i)
}

// splitOverfull splits child i of n if that child is overfull. This tree owns both nodes.
func (t *Tree[R]) splitOverfull(n *node[R], i int) {
	if !n.kids[i].overfull() {
		return
	}
	right := n.kids[i].split()
	t.ownBounds(n)
	n.bounds = slices.Insert(n.bounds, i+1, right.lowerBound())
	n.kids = slices.Insert(n.kids, i+1, right)
}

// remove removes key, which must exist, from the subtree of n, which this tree owns. Afterwards n may have fewer than
// minItems items, and the caller must balance it.
func (t *Tree[R]) remove(n *node[R], key string) {
	if n.isLeaf() {
		n.removeItem(key)
		return
	}
	i := n.childFor(key)
	kid := t.ownKid(n, i)
	n.live -= kid.live
	t.remove(kid, key)
	n.live += kid.live
	if kid.items() < minItems {
		// A neighbour exists, because Delete replaces a root with a single child by that child.
		t.balance(n, max(i-1, 0))
	}
}

// balance merges children i and i+1 of n, which this tree owns. If the result is overfull, it is split evenly.
func (t *Tree[R]) balance(n *node[R], i int) {
	t.ownKid(n, i).absorb(n.kids[i+1], n.bounds[i+1])
	t.ownBounds(n)
	n.bounds = slices.Delete(n.bounds, i+1, i+2)
	n.kids = slices.Delete(n.kids, i+1, i+2)
	t.splitOverfull(n, i)
}
