// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package salvage

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"
)

// The best copy of the top page may end a little too early. Other leaves then continue it, but only without a gap in
// the revisions: such rows are all that was written, whichever tree they were part of.

// position orders rows. sub counts those of one revision.
type position struct{ revision, sub int64 }

// positionOf is for the key of a row.
func positionOf(key []byte) position {
	return position{revisionOf(key), int64(binary.BigEndian.Uint64(key[9:]))}
}

func (p position) compare(other position) int {
	return cmp.Or(cmp.Compare(p.revision, other.revision), cmp.Compare(p.sub, other.sub))
}

func (p position) follows(previous position) bool {
	return p == position{previous.revision + 1, 0} || p == position{previous.revision, previous.sub + 1}
}

// extent is a leaf. With page 0, it is a key in a branch, which proves that such a row has existed.
type extent struct {
	first, last position
	page        uint64
}

// readExtents lists all, by their first keys. Among equals, the leaves are first.
func (f *File) readExtents(ctx context.Context) error {
	if f.extents != nil {
		return nil
	}
	err := f.eachNode(ctx, func(id uint64, n *node) {
		switch {
		case slices.ContainsFunc(n.elements, func(e element) bool { return revisionOf(e.key) <= 0 }):
		case n.isLeaf:
			f.extents = append(f.extents, extent{positionOf(n.elements[0].key), positionOf(n.elements[len(n.elements)-1].key), id})
		default:
			for _, e := range n.elements {
				f.extents = append(f.extents, extent{positionOf(e.key), positionOf(e.key), 0})
			}
		}
	})
	slices.SortFunc(f.extents, func(a, b extent) int { return cmp.Or(a.first.compare(b.first), cmp.Compare(b.page, a.page)) })
	return err
}

// eachRow passes on the rows of the base's tree, and of the leaves that continue it, until fn returns false.
func (b *Base) eachRow(ctx context.Context, fn func(row) bool) error {
	var last position
	isDone := false
	pass := func(r row) error {
		last = r.position()
		if isDone = !fn(r); isDone {
			return errEnough
		}
		return nil
	}
	fault := b.file.eachRow(ctx, b.bucket, b.compacted, pass)
	if isDone || (fault != nil && !IsDamage(fault)) {
		return fault
	}
	if err := b.file.readExtents(ctx); err != nil {
		return err
	}
	for _, e := range b.file.extents {
		if e.last.compare(last) <= 0 {
			continue
		}
		gap := damagef("the file is missing the rows after revision %d", last.revision)
		if e.page == 0 {
			return cmp.Or(fault, gap)
		}
		err := b.file.eachRow(ctx, bucketAt(e.page), e.last.revision, func(r row) error {
			if r.position().compare(last) <= 0 {
				return nil
			}
			if !r.position().follows(last) {
				return cmp.Or(fault, gap)
			}
			return pass(r)
		})
		if isDone || err != nil {
			return err
		}
	}
	return nil
}
