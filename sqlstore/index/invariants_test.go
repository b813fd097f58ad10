// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package index

import (
	"fmt"
	"math/bits"
)

// check returns an error for the first fault in the tree's structure. Only long keys excuse a small leaf.
func (t *Tree[V]) check(longKeys bool) error {
	c := checker[V]{generation: t.generation, leafDepth: -1, longKeys: longKeys}
	return c.node(t.root, 0, "", "")
}

type checker[V any] struct {
	generation uint64
	leafDepth  int
	longKeys   bool
}

// node checks the subtree of n. All its keys must be in [lo, hi).
func (c *checker[V]) node(n *node[V], depth int, lo, hi string) error {
	least := minItems
	switch {
	case depth == 0 && n.isLeaf():
		least = 0
	case depth == 0:
		least = 2
	case n.isLeaf() && c.longKeys:
		least = 1
	}
	if n.items() < least || n.items() > maxItems {
		return fmt.Errorf("depth %d: node of %d items", depth, n.items())
	}
	if c.generation != 0 && (n.generation > c.generation || n.boundsGeneration > n.generation) {
		return fmt.Errorf("depth %d: generations tree %d, node %d, bounds %d",
			depth, c.generation, n.generation, n.boundsGeneration)
	}
	if n.isLeaf() {
		return c.leaf(n, depth, lo, hi)
	}
	if len(n.kids) != len(n.bounds) || n.refs != nil || n.records != nil {
		return fmt.Errorf("depth %d: %d bounds, %d children, %d refs", depth, len(n.bounds), len(n.kids), len(n.refs))
	}
	live := 0
	for i, kid := range n.kids {
		kidLo, kidHi := n.bounds[i], hi
		if i == 0 {
			kidLo = lo
		}
		if i+1 < len(n.bounds) {
			kidHi = n.bounds[i+1]
		}
		if err := c.node(kid, depth+1, kidLo, kidHi); err != nil {
			return err
		}
		live += kid.live
	}
	if live != n.live {
		return fmt.Errorf("depth %d: node says %d live, children have %d", depth, n.live, live)
	}
	return nil
}

func (c *checker[V]) leaf(n *node[V], depth int, lo, hi string) error {
	if c.leafDepth < 0 {
		c.leafDepth = depth
	}
	if depth != c.leafDepth {
		return fmt.Errorf("leaves at depths %d and %d", c.leafDepth, depth)
	}
	keys, err := n.records.keys()
	if err != nil {
		return err
	}
	if len(n.refs) != len(keys) || n.bounds != nil {
		return fmt.Errorf("leaf of %d keys, %d refs, %d bounds", len(keys), len(n.refs), len(n.bounds))
	}
	if n.dead&^lowBits(len(keys)) != 0 {
		return fmt.Errorf("leaf of %d items has dead bits %b", len(keys), n.dead)
	}
	if live := len(keys) - bits.OnesCount64(n.dead); live != n.live {
		return fmt.Errorf("leaf says %d live, has %d", n.live, live)
	}
	for _, key := range keys {
		if key < lo || hi != "" && key >= hi {
			return fmt.Errorf("key %q in a subtree of [%q, %q)", key, lo, hi)
		}
	}
	return nil
}

// keys returns the keys of the records, or an error if they don't ascend.
func (rs records) keys() (keys []string, _ error) {
	var (
		r      record
		before string
	)
	for len(rs) > 0 {
		if rs = rs.cut(&r); r.shared > len(before) {
			return nil, fmt.Errorf("a record shares %d bytes with %q", r.shared, before)
		}
		key := before[:r.shared] + string(r.suffix)
		if len(keys) > 0 && key <= before {
			return nil, fmt.Errorf("key %q before %q", before, key)
		}
		keys, before = append(keys, key), key
	}
	return keys, nil
}
