// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package boltfile

import (
	"encoding/binary"
	"hash/fnv"
)

// # How a bbolt file is laid out
//
// A bbolt file consists of pages. The first two are meta pages: they name the root of the tree of buckets, and the
// number of pages. Each bucket is a B+tree, and the tree of buckets has the pages of their roots as values. A node of a
// tree takes one page, or several adjacent ones. It has a header, the headers of its elements, and their keys and
// values. All numbers are little endian.
//
// The elements of a tree are added in the order of their keys. A node is complete when its pages are full enough. It
// then becomes an element of its parent. So a tree is written from its first page to its last, which is its root, and
// only one node of each level is in memory.

const (
	pageBytes       = 4096
	metaPages       = 2
	elementBytes    = 16 // the header of an element
	formatVersion   = 2
	noFreelist      = ^uint64(0) // the list of free pages is not in the file, as in etcd's
	fillPercent     = 90         // the least part of a node's pages that is used, except for a tree's last nodes
	minNodeElements = 2          // bbolt fails to delete from a branch with fewer
)

// The types of pages.
const (
	branchPage = 0x01
	leafPage   = 0x02
	metaPage   = 0x04
)

// bucketElement is the flag of an element whose value is a bucket.
const bucketElement = 0x01

// element is an element of a node.
type element struct {
	key, value int    // sizes in bytes
	page       uint64 // of the child, in a branch
	flags      uint32 // in a leaf
}

func (e *element) size() int { return elementBytes + e.key + e.value }

// node is the part of a tree's level that is not written yet.
type node struct {
	elements []element
	size     int    // of all elements
	data     []byte // their keys and values; empty in a tree that is only measured
}

// pages are the pages of a file that were not read yet.
type pages struct {
	next  uint64 // the number of the next page
	bytes []byte
}

// tree is the tree of one bucket.
type tree struct {
	*pages
	levels   []node // the leaves first
	measured bool   // the pages are only counted
}

func newTree(p *pages) tree { return tree{pages: p, levels: make([]node, 1)} }

// put adds a key and its value.
func (t *tree) put(p pair, flags uint32) {
	leaf := &t.levels[0]
	leaf.data = append(append(leaf.data, p.key...), p.value...)
	t.add(0, element{key: len(p.key), value: len(p.value), flags: flags})
}

// add adds an element to a level. The caller has appended its key and value to the node's data.
func (t *tree) add(level int, e element) {
	n := &t.levels[level]
	n.elements = append(n.elements, e)
	n.size += e.size()
	// The last elements stay for the next node, so that the last node of a level has enough.
	last := len(n.elements) - minNodeElements
	if last < minNodeElements {
		return
	}
	used := pageHeaderBytes + n.size
	for i := range n.elements[last:] {
		used -= n.elements[last+i].size()
	}
	if used*100 >= pagesOf(used)*pageBytes*fillPercent {
		t.cut(level, last)
	}
}

// pagesOf returns how many pages a node takes.
func pagesOf(bytes int) int { return (bytes + pageBytes - 1) / pageBytes }

// cut writes the first count elements of a level as a node, and adds it to the level above.
func (t *tree) cut(level, count int) {
	if level+1 == len(t.levels) {
		t.levels = append(t.levels, node{})
	}
	n, parent := &t.levels[level], &t.levels[level+1]
	child := element{key: n.elements[0].key}
	if !t.measured {
		parent.data = append(parent.data, n.data[:child.key]...)
	}
	child.page = t.write(level, count)
	t.add(level+1, child)
}

// finish writes what is left of the tree, and returns the page of its root.
func (t *tree) finish() uint64 {
	level := 0
	for ; level+1 < len(t.levels); level++ {
		t.cut(level, len(t.levels[level].elements))
	}
	return t.write(level, len(t.levels[level].elements))
}

// write writes the first count elements of a level as a node, and returns its page.
func (t *tree) write(level, count int) uint64 {
	n, id := &t.levels[level], t.next
	data, size := 0, 0
	for i := range n.elements[:count] {
		data += n.elements[i].key + n.elements[i].value
		size += n.elements[i].size()
	}
	taken := pagesOf(pageHeaderBytes + size)
	t.next += uint64(taken)
	if !t.measured {
		end := len(t.bytes) + taken*pageBytes
		t.header(id, nodePage(level), count, taken)
		t.elementHeaders(level, n.elements[:count])
		t.bytes = append(t.bytes, n.data[:data]...)
		t.bytes = append(t.bytes, make([]byte, end-len(t.bytes))...)
		n.data = append(n.data[:0], n.data[data:]...)
	}
	n.elements = append(n.elements[:0], n.elements[count:]...)
	n.size -= size
	return id
}

func nodePage(level int) uint16 {
	if level == 0 {
		return leafPage
	}
	return branchPage
}

// header appends the header of a node or meta page.
func (p *pages) header(id uint64, kind uint16, elements, taken int) {
	p.uint64(id)
	p.bytes = binary.LittleEndian.AppendUint16(p.bytes, kind)
	p.bytes = binary.LittleEndian.AppendUint16(p.bytes, uint16(elements))
	p.uint32(taken - 1)
}

// elementHeaders appends the headers of a node's elements. They say where each key is, counted from its header.
func (p *pages) elementHeaders(level int, elements []element) {
	position := len(elements) * elementBytes
	for i := range elements {
		e := &elements[i]
		if level == 0 {
			p.uint32(int(e.flags))
			p.uint32(position)
			p.uint32(e.key)
			p.uint32(e.value)
		} else {
			p.uint32(position)
			p.uint32(e.key)
			p.uint64(e.page)
		}
		position += e.key + e.value - elementBytes
	}
}

func (p *pages) uint32(v int)    { p.bytes = binary.LittleEndian.AppendUint32(p.bytes, uint32(v)) }
func (p *pages) uint64(v uint64) { p.bytes = binary.LittleEndian.AppendUint64(p.bytes, v) }

// bucketValue returns a bucket's value in the tree of buckets: the page of its root, and a counter that etcd does not
// use.
func bucketValue(root uint64) []byte {
	return append(binary.LittleEndian.AppendUint64(nil, root), make([]byte, 8)...)
}

// meta returns the first two pages of a file whose last page is the root of the tree of buckets. bbolt uses the
// page with the higher transaction, and the other one if that is damaged.
func meta(total uint64) []byte {
	p := pages{}
	for id := range uint64(metaPages) {
		p.header(id, metaPage, 0, 1)
		start := len(p.bytes)
		p.bytes = append(p.bytes, magic...)
		p.uint32(formatVersion)
		p.uint32(pageBytes)
		p.uint32(0)         // flags
		p.uint64(total - 1) // the root's page
		p.uint64(0)         // the root's counter
		p.uint64(noFreelist)
		p.uint64(total)
		p.uint64(id) // the transaction
		sum := fnv.New64a()
		sum.Write(p.bytes[start:])
		p.uint64(sum.Sum64())
		p.bytes = append(p.bytes, make([]byte, int(id+1)*pageBytes-len(p.bytes))...)
	}
	return p.bytes
}
