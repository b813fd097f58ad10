// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"slices"

	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// Layout of SQLite's pages, see https://www.sqlite.org/fileformat.html. All numbers are big-endian.
const (
	offReservedBytes = 20 // in the file's header: bytes at the end of each page that are not SQLite's
	offLargestRoot   = 52 // in the file's header: 0 if the file has no pointer map

	// The roles of pages in the pointer map. An entry has a role and the number of the page's parent.
	roleRoot          = 1
	roleFree          = 2
	roleFirstOverflow = 3
	roleLaterOverflow = 4
	roleBranch        = 5
	mapEntrySize      = 5

	// The first byte of a page of a B-tree.
	indexInterior = 2
	tableInterior = 5
	indexLeaf     = 10
	tableLeaf     = 13
)

// errNoPointerMap says that the roles of the pages are not known. Only another program can make such a file.
var errNoPointerMap = errors.New("auto_vacuum is off in the file: stop the member, and run 'PRAGMA auto_vacuum=INCREMENTAL; VACUUM' on the file")

// eraser sets the unused bytes of pages to zero, within one transaction of a connection. A byte counts as unused only
// if two parts of the file agree on it, so that a corrupt page stays as it is.
type eraser struct {
	c            *sqlite.Conn
	size, usable int    // bytes of a page, and those of them that SQLite uses
	count        uint32 // pages of the database

	mapNumber uint32 // of the page of the pointer map that was read last
	mapPage   []byte
	firstFree uint32
	free      []bool         // by page number; nil until it is needed
	trunks    map[uint32]int // the used bytes of the pages that list the free ones

	page, other []byte // reused
	used        []span // reused
}

// span is a range of used bytes in a page.
type span struct {
	from, to int
	overflow uint32 // the first overflow page of a cell, or 0
	spilled  int    // bytes on the overflow pages
}

// newEraser returns an eraser for the open transaction of c. Errors: errNoPointerMap, and those of the database.
func newEraser(c *sqlite.Conn) (*eraser, error) {
	count, err := c.Int("PRAGMA page_count")
	if err != nil {
		return nil, err
	}
	e := &eraser{c: c, count: uint32(count)}
	header, err := e.read(1, nil)
	if err != nil {
		return nil, err
	}
	if binary.BigEndian.Uint32(header[offLargestRoot:]) == 0 {
		return nil, errNoPointerMap
	}
	e.size = len(header)
	e.usable = len(header) - int(header[offReservedBytes])
	e.firstFree = binary.BigEndian.Uint32(header[offFirstFree:])
	return e, nil
}

// read returns a page in buf.
func (e *eraser) read(n uint32, buf []byte) ([]byte, error) {
	buf = buf[:0]
	err := e.c.Each("SELECT data FROM sqlite_dbpage WHERE pgno = ?", func(r *sqlite.Row) error {
		buf = append(buf, r.Bytes(0)...)
		return nil
	}, int64(n))
	if err == nil && len(buf) == 0 {
		err = ErrCorrupt
	}
	return buf, err
}

// rewrite erases a page of the database. It writes the page only if that changes it.
func (e *eraser) rewrite(n uint32) (err error) {
	if n > e.count {
		return nil // a vacuum has cut it off
	}
	if e.page, err = e.read(n, e.page); err != nil {
		return err
	}
	if changed, err := e.erase(n, e.page); err != nil || !changed {
		return err
	}
	return e.c.Exec("UPDATE sqlite_dbpage SET data = ? WHERE pgno = ?", e.page, int64(n))
}

// erase sets the unused bytes in the content of page n to zero, and says whether that has changed it.
func (e *eraser) erase(n uint32, page []byte) (changed bool, err error) {
	role, _, err := e.role(n)
	if err != nil {
		return false, err
	}
	page = page[:e.usable]
	used := len(page)
	switch role {
	case roleRoot, roleBranch:
		spans := e.spans(page)
		if len(spans) > 0 {
			spans[0].to += oldPointers(page[spans[0].to:spans[1].from])
		}
		for i := 1; i < len(spans); i++ {
			changed = zero(page[spans[i-1].to:spans[i].from]) || changed
		}
	case roleFree:
		used, err = e.usedOfFree(n)
	case roleFirstOverflow, roleLaterOverflow:
		if binary.BigEndian.Uint32(page) == 0 { // no page follows
			used, err = e.usedOfLastOverflow(n)
		}
	}
	if err != nil {
		return false, err
	}
	return zero(page[used:]) || changed, nil
}

// oldPointers returns the length of the repetition of two bytes with which a gap begins. Each deletion leaves the last
// pointer of a page's cells there. It says nothing of a row, and is not worth writing the page again.
func oldPointers(gap []byte) (n int) {
	for n+2 <= len(gap) && gap[0]|gap[1] != 0 && gap[n] == gap[0] && gap[n+1] == gap[1] {
		n += 2
	}
	return n
}

// zeros are as many as the largest page has bytes.
var zeros [65536]byte

// zero clears b, and says whether that has changed it.
func zero(b []byte) bool {
	if bytes.Equal(b, zeros[:len(b)]) {
		return false
	}
	clear(b)
	return true
}

// role returns the entry of a page in the pointer map. The role is 0 for the pages that hold no rows: the first one,
// those of the map itself, and the one with the bytes that connections lock.
func (e *eraser) role(n uint32) (role byte, parent uint32, err error) {
	locked := uint32(lockBytesStart/e.size) + 1
	if n < 2 || n > e.count || n == locked {
		return 0, 0, nil
	}
	every := uint32(e.usable/mapEntrySize) + 1
	at := (n-2)/every*every + 2
	if at == locked {
		at++
	}
	if n == at {
		return 0, 0, nil
	}
	if at != e.mapNumber {
		e.mapNumber = 0
		if e.mapPage, err = e.read(at, e.mapPage); err != nil {
			return 0, 0, err
		}
		e.mapNumber = at
	}
	entry := e.mapPage[mapEntrySize*(n-at-1):]
	return entry[0], binary.BigEndian.Uint32(entry[1:]), nil
}

// usedOfFree returns how many of the first bytes of a free page are used.
func (e *eraser) usedOfFree(n uint32) (int, error) {
	if e.free == nil {
		if err := e.readFreelist(); err != nil {
			return 0, err
		}
	}
	if used, ok := e.trunks[n]; ok {
		return used, nil
	}
	if e.free[n] {
		return 0, nil
	}
	return e.usable, nil
}

// readFreelist reads the list of free pages, as far as it is whole.
func (e *eraser) readFreelist() (err error) {
	free := make([]bool, e.count+1)
	trunks := map[uint32]int{}
	for n := e.firstFree; n != 0 && n <= e.count && trunks[n] == 0; n = binary.BigEndian.Uint32(e.other) {
		if e.other, err = e.read(n, e.other); err != nil {
			return err
		}
		leaves := binary.BigEndian.Uint32(e.other[4:])
		if leaves > uint32(e.usable/4-2) {
			break
		}
		trunks[n] = 8 + 4*int(leaves)
		for at := 8; at < trunks[n]; at += 4 {
			if leaf := binary.BigEndian.Uint32(e.other[at:]); leaf <= e.count {
				free[leaf] = true
			}
		}
	}
	e.free = free
	e.trunks = trunks
	return nil
}

// usedOfLastOverflow returns how many of the first bytes of the last overflow page of a row are used. Only the row's
// cell knows this, and the pointer map leads back to it.
func (e *eraser) usedOfLastOverflow(n uint32) (int, error) {
	before := 0 // pages of the row before the last one
	role, parent, err := e.role(n)
	for ; err == nil && role == roleLaterOverflow && before < int(e.count); before++ {
		n = parent
		role, parent, err = e.role(n)
	}
	if err != nil || role != roleFirstOverflow || parent < 2 || parent > e.count {
		return e.usable, err
	}
	if e.other, err = e.read(parent, e.other); err != nil {
		return 0, err
	}
	const link = 4 // each overflow page begins with the number of the next one
	for _, cell := range e.spans(e.other[:e.usable]) {
		rest := cell.spilled - before*(e.usable-link)
		if cell.overflow == n && 0 < rest && rest <= e.usable-link {
			return link + rest, nil
		}
	}
	return e.usable, nil
}

// spans returns the used bytes of a page of a B-tree in their order, and an empty span at its end. It returns nil
// unless the cells, the free blocks and the fragments fill the page exactly as its header says.
func (e *eraser) spans(page []byte) []span {
	number := func(at int) int { return int(binary.BigEndian.Uint16(page[at:])) }
	pointers := 8
	switch page[0] {
	case indexInterior, tableInterior:
		pointers = 12
	case indexLeaf, tableLeaf:
	default:
		return nil
	}
	head := pointers + 2*number(3)
	content := cmp.Or(number(5), 65536)
	if head > content || content > len(page) {
		return nil
	}
	used := append(e.used[:0], span{to: head}, span{from: len(page), to: len(page)})
	filled := int(page[7])
	for at := pointers; at < head; at += 2 {
		cell, ok := cellAt(page, number(at))
		if !ok || cell.from < content {
			return nil
		}
		used = append(used, cell)
		filled += cell.to - cell.from
	}
	const blockHeader = 4 // the offset of the next free block, and the size of this one
	least := content
	for at := number(1); at != 0; at = number(at) {
		if at < least || at+blockHeader > len(page) || number(at+2) < blockHeader {
			return nil
		}
		used = append(used, span{from: at, to: at + blockHeader})
		filled += number(at + 2)
		least = at + number(at+2)
	}
	e.used = used
	slices.SortFunc(used, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	for i := 1; i < len(used); i++ {
		if used[i-1].to > used[i].from {
			return nil
		}
	}
	if content+filled != len(page) {
		return nil
	}
	return used
}

// cellAt returns the cell that begins at an offset of a page. It returns false if the cell does not fit into the page.
func cellAt(page []byte, from int) (cell span, ok bool) {
	kind := page[0]
	usable := uint64(len(page))
	at := from
	if kind == indexInterior || kind == tableInterior {
		at += 4 // the number of the child
	}
	var payload uint64
	if kind != tableInterior {
		payload, at = varint(page, at)
	}
	// The bounds of the payload on this page.
	most := (usable-12)*64/255 - 23
	least := (usable-12)*32/255 - 23
	if kind == tableInterior || kind == tableLeaf {
		_, at = varint(page, at) // the row's id
		most = usable - 35
	}
	local := payload
	if payload > most {
		local = least + (payload-least)%(usable-4)
		if local > most {
			local = least
		}
		at += 4 // the number of the first overflow page, after the payload
	}
	cell = span{from: from, to: max(at+int(local), from+4), spilled: int(payload - local)}
	if cell.to > len(page) || payload >= 1<<31 {
		return span{}, false
	}
	if cell.spilled > 0 {
		cell.overflow = binary.BigEndian.Uint32(page[cell.to-4:])
	}
	return cell, true
}

// varint reads a number of SQLite's at an offset, and returns the offset after it. That is beyond the page if the page
// ends within the number.
func varint(page []byte, at int) (n uint64, next int) {
	for i := 0; at+i < len(page); i++ {
		b := page[at+i]
		if i == 8 {
			return n<<8 | uint64(b), at + 9
		}
		n = n<<7 | uint64(b&0x7f)
		if b < 0x80 {
			return n, at + i + 1
		}
	}
	return 0, len(page) + 1
}
