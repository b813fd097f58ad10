// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package salvage

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"keelson.io/keelson/sqlstore/boltfile"
)

// sqlstore/boltfile/layout.go describes the format.
const (
	headerBytes  = 16
	elementBytes = 16
	metaPages    = 2
	branchPage   = 0x01
	leafPage     = 0x02

	// blockBytes is what a disk loses or keeps as a whole. It is also the size of a page on most machines.
	blockBytes = 4096

	// A branch has about a hundred children, and a leaf up to four large values.
	maxDepth       = 12
	maxBranchBytes = 1 << 20
	maxLeafBytes   = 256 << 20
)

var little = binary.LittleEndian

// damageError is a boltfile.ErrDamaged without its words.
type damageError string

func (e damageError) Error() string { return string(e) }
func (damageError) Unwrap() error   { return boltfile.ErrDamaged }

func damagef(format string, args ...any) error { return damageError(fmt.Sprintf(format, args...)) }

// IsDamage says whether an error is about the content of the file, and not about reading it.
func IsDamage(err error) bool { return errors.Is(err, boltfile.ErrDamaged) }

// pages reads the nodes of a file.
type pages struct {
	from  io.ReaderAt
	size  int // of a page
	count uint64
}

// node is a leaf or a branch. It takes one page, or several adjacent ones.
type node struct {
	isLeaf   bool
	elements []element
}

type element struct {
	key, value []byte
	child      uint64
	isBucket   bool
	// overflows says that the value ends after the node's first block. The others have no header that could be checked.
	overflows bool
}

// beginsNode says whether a page has the header of a node with its own number.
func beginsNode(page []byte, id uint64) bool {
	kind := little.Uint16(page[8:])
	return little.Uint64(page) == id && (kind == branchPage || kind == leafPage)
}

func (p *pages) appendPage(to []byte, id uint64) ([]byte, error) {
	if id < metaPages || id >= p.count {
		return nil, damagef("page %d is not in the file", id)
	}
	to = append(to, make([]byte, p.size)...)
	_, err := p.from.ReadAt(to[len(to)-p.size:], int64(id)*int64(p.size))
	return to, err
}

// node reads the node that begins at a page. It ends at the next header, so a pass over all pages reads each one at
// most twice.
func (p *pages) node(id uint64) (*node, error) {
	content, err := p.appendPage(nil, id)
	if err != nil {
		return nil, err
	}
	if !beginsNode(content, id) {
		return nil, damagef("page %d contains zeros or unrelated data", id)
	}
	limit := maxLeafBytes
	if little.Uint16(content[8:]) == branchPage {
		limit = maxBranchBytes
	}
	overflow := uint64(little.Uint32(content[12:]))
	if overflow >= uint64(limit/p.size) {
		return nil, damagef("page %d has an impossible number of overflow pages (%d)", id, overflow)
	}
	for next := id + 1; next <= id+overflow; next++ {
		if content, err = p.appendPage(content, next); err != nil {
			return nil, err
		}
		if beginsNode(content[len(content)-p.size:], next) {
			return nil, damagef("the pages %d and %d overlap", id, next)
		}
	}
	n, ok := parseNode(content)
	if !ok {
		return nil, damagef("page %d has keys out of order or out of bounds", id)
	}
	return n, nil
}

// parseNode wants the keys to ascend, and to follow each other without a gap, as bbolt writes them.
func parseNode(content []byte) (*node, bool) {
	if len(content) < headerBytes {
		return nil, false
	}
	n := &node{isLeaf: little.Uint16(content[8:]) == leafPage}
	count := int(little.Uint16(content[10:]))
	end := headerBytes + count*elementBytes
	if end > len(content) {
		return nil, false
	}
	var previous []byte
	for i := range count {
		at := headerBytes + i*elementBytes
		header := content[at:]
		var e element
		valueBytes := 0
		if n.isLeaf {
			e.isBucket = little.Uint32(header) != 0
			valueBytes = int(little.Uint32(header[12:]))
			header = header[4:]
		} else {
			e.child = little.Uint64(header[8:])
		}
		key := at + int(little.Uint32(header))
		value := key + int(little.Uint32(header[4:]))
		if key != end || value+valueBytes > len(content) {
			return nil, false
		}
		end = value + valueBytes
		e.key = content[key:value]
		e.value = content[value:end]
		e.overflows = end > blockBytes
		if bytes.Compare(previous, e.key) >= 0 {
			return nil, false
		}
		previous = e.key
		n.elements = append(n.elements, e)
	}
	return n, n.isLeaf || count > 0
}

// walk passes the elements of a tree's leaves to fn, in their order, up to the first fault.
func (p *pages) walk(ctx context.Context, top uint64, fn func(element) error) error {
	w := walker{pages: p, fn: fn}
	return w.visit(ctx, element{child: top}, 1)
}

type walker struct {
	*pages
	fn        func(element) error
	leafDepth int
	last      []byte
}

// visit walks the child of an element.
func (w *walker) visit(ctx context.Context, parent element, depth int) error {
	n, err := w.node(parent.child)
	if err != nil {
		return err
	}
	if n.isLeaf && w.leafDepth == 0 {
		w.leafDepth = depth
	}
	hasFirstKey := len(n.elements) > 0 && bytes.Equal(n.elements[0].key, parent.key)
	follows := hasFirstKey && bytes.Compare(w.last, parent.key) < 0
	hasItsDepth := n.isLeaf == (depth == w.leafDepth) && depth <= maxDepth
	if depth > 1 && (!follows || !hasItsDepth) {
		return damagef("page %d does not match its position in the B+tree", parent.child)
	}
	for _, e := range n.elements {
		if n.isLeaf {
			w.last = e.key
			err = w.fn(e)
		} else {
			err = w.visit(ctx, e, depth+1)
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

// bucketBytes is the size of a bucket's value. A small bucket has no page, and its leaf follows.
const bucketBytes = 16

// bucketAt returns the value of a bucket with a top page.
func bucketAt(top uint64) []byte { return little.AppendUint64(little.AppendUint64(nil, top), 0) }

// walkBucket is walk for the value of a bucket.
func (p *pages) walkBucket(ctx context.Context, bucket []byte, fn func(element) error) error {
	if len(bucket) < bucketBytes {
		return damagef("one of the file's buckets is missing")
	}
	if top := little.Uint64(bucket); top != 0 {
		return p.walk(ctx, top, fn)
	}
	n, ok := parseNode(bucket[bucketBytes:])
	if !ok || !n.isLeaf {
		return damagef("a bucket has keys out of order or out of bounds")
	}
	for _, e := range n.elements {
		if err := fn(e); err != nil {
			return err
		}
	}
	return nil
}
