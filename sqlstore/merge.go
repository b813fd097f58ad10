// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"container/heap"
	"fmt"

	"keelson.io/keelson/registry"
	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/mvcc"
	"keelson.io/keelson/sqlstore/sqldb"
)

// merger turns the rows of a database, which are in the order of writing, into entries in the order of keys. It merges
// sorted chunks of rows, because a lookup of each row's key in a map takes twice as long.
type merger struct {
	entries []*mvcc.Entry
	rev     int64 // the newest revision
	seq     int64 // of the newest row
	chunks  chunks
	rows    int // in chunks
	observe func(registry.Change)
}

// mergeRows is how many rows are collected before a merge. If there are more entries than that, as many rows as entries
// are collected. Rows don't wait for the end, because a row takes more memory than the write in its entry.
const mergeRows = 1 << 16

// add takes the next chunk of DB.Load.
func (m *merger) add(rows []sqldb.RowMeta) error {
	for i := range rows {
		m.rev, m.seq = max(m.rev, rows[i].Revision), max(m.seq, rows[i].Seq)
	}
	m.chunks = append(m.chunks, rows)
	m.rows += len(rows)
	if m.rows < max(mergeRows, len(m.entries)) {
		return nil
	}
	return m.merge()
}

// merge adds the rows of the chunks to the entries.
func (m *merger) merge() error {
	old := m.entries
	m.entries = make([]*mvcc.Entry, 0, len(old)+m.rows)
	heap.Init(&m.chunks)
	for len(m.chunks) > 0 {
		r := &m.chunks[0][0]
		for len(old) > 0 && old[0].Key <= r.Key {
			m.entries, old = append(m.entries, old[0]), old[1:]
		}
		if err := m.write(r); err != nil {
			return err
		}
		if m.chunks[0] = m.chunks[0][1:]; len(m.chunks[0]) > 0 {
			heap.Fix(&m.chunks, 0)
		} else {
			heap.Pop(&m.chunks)
		}
	}
	m.entries = append(m.entries, old...)
	m.rows = 0
	return nil
}

// write adds a row to the last entry, or appends an entry if the row has another key.
func (m *merger) write(r *sqldb.RowMeta) error {
	meta := mvcc.Meta{
		Revision: r.Revision, Seq: r.Seq, Sub: int32(r.Sub),
		Create: r.CreateRevision, Number: r.Version, Lease: r.Lease,
	}
	mark := boltfile.IsMark(r)
	switch {
	case mark:
		meta.Number = 1 // version 0 would be a tombstone
	case !r.Tombstone:
		meta.Size = int32(boltfile.SizeValue(r))
	}
	var replaced int64
	if n := len(m.entries); n == 0 || m.entries[n-1].Key != r.Key {
		m.entries = append(m.entries, new(mvcc.NewEntry(r.Key, meta)))
	} else {
		e := m.entries[n-1]
		if err := ascends(e.Last().Revision, r); err != nil {
			return err
		}
		replaced = int64(e.Last().Size)
		e.Add(meta)
	}
	if !mark {
		m.observe(registry.Change{Op: registry.OpLoad, Key: r.Key, OldSize: replaced, NewSize: int64(meta.Size), History: replaced + tombstoneBytes(r.Key, &meta)})
	}
	return nil
}

// ascends refuses a row whose revision is below before, the revision of the previous row of the same key. Both are
// equal if a transaction has deleted the key and put it again.
func ascends(before int64, r *sqldb.RowMeta) error {
	if before > r.Revision {
		return fmt.Errorf("sqlstore: %w: row %d: revision %d of a key after revision %d", sqldb.ErrCorrupt, r.Seq, r.Revision, before)
	}
	return nil
}

// chunks is a heap of the chunks that have rows left, with the next row in the order of keys on top.
type chunks [][]sqldb.RowMeta

func (c chunks) Len() int           { return len(c) }
func (c chunks) Less(i, j int) bool { return c[i][0].Compare(&c[j][0]) < 0 }
func (c chunks) Swap(i, j int)      { c[i], c[j] = c[j], c[i] }
func (c *chunks) Push(rows any)     { *c = append(*c, rows.([]sqldb.RowMeta)) }

func (c *chunks) Pop() any {
	last := len(*c) - 1
	rows := (*c)[last]
	(*c)[last] = nil // frees the memory of its rows
	*c = (*c)[:last]
	return rows
}
