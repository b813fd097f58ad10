// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package index

import "slices"

// Builder builds a tree from items in ascending order of keys, in O(n) and without searching. It is used at start-up.
// The zero Builder is ready for use.
type Builder[R any] struct {
	leaves []*node[R]
	open   records // of the last leaf
	last   string
}

// builderGeneration is the generation of the Builder's nodes, and of the tree that it returns.
const builderGeneration = 1

// Append adds an item, as Tree.Set does. Keys must be strictly ascending; otherwise it panics.
func (b *Builder[R]) Append(key string, live Liveness, data []byte, ref R) {
	if len(b.leaves) > 0 && key <= b.last {
		panic("index: Builder.Append: keys out of order")
	}
	if len(b.open) == 0 {
		b.leaves = append(b.leaves, &node[R]{generation: builderGeneration, refs: make([]R, 0, builtItems)})
		b.last = ""
	}
	whole := []byte(key)
	shared := commonPrefix(whole, b.last)
	b.open = record{shared, whole[shared:], data}.appendTo(b.open)
	b.last = key
	leaf := b.leaves[len(b.leaves)-1]
	leaf.refs = append(leaf.refs, ref)
	leaf.setLiveness(leaf.items()-1, live)
	if leaf.items() == builtItems || len(b.open) > maxBytes {
		b.closeLeaf()
	}
}

func (b *Builder[R]) closeLeaf() {
	b.leaves[len(b.leaves)-1].records = slices.Clone(b.open)
	b.open = b.open[:0]
}

// Tree returns the tree and leaves the builder empty.
func (b *Builder[R]) Tree() *Tree[R] {
	if len(b.leaves) == 0 {
		return New[R]()
	}
	if len(b.open) > 0 {
		b.closeLeaf()
	}
	level := fillLast(b.leaves)
	for len(level) > 1 {
		var above []*node[R]
		for kids := range slices.Chunk(level, builtItems) {
			above = append(above, newInner(builderGeneration, kids...))
		}
		level = fillLast(above)
	}
	*b = Builder[R]{}
	return &Tree[R]{root: level[0], generation: builderGeneration}
}

// fillLast merges the last node of a level into its neighbour if the last node has too few items. The neighbour has at
// most builtItems, so it has room for them.
func fillLast[R any](level []*node[R]) []*node[R] {
	last := len(level) - 1
	if last == 0 || level[last].items() >= minItems {
		return level
	}
	level[last-1].absorb(level[last], level[last].lowerBound())
	return level[:last]
}
