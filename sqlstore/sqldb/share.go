// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"bytes"
	"cmp"

	"keelson.io/keelson/sqlstore/sqldb/delta"
	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// # How a value gets its base
//
// Keys with the same stem, such as the Pods of a Deployment, form a family. A family remembers its base, its last row,
// and the bytes that its rows have taken. When they have taken as much as two whole values, a new base might have paid
// off. The writer then compares the value with the family's last one. If the two are much closer than the value is to
// its base, the value becomes the new base. So there is no base without two similar values, and a family follows
// values that drift.
//
// A new family begins as the last one in its directory, or in the parent. If the keys of a family turn out not to be
// similar, the versions of a key may still be. So one key becomes a family of its own, and more follow if that pays
// off. Values that are never similar then cost only one comparison for many rows.
//
// All this is a guess in the writer's memory. A wrong guess, or one that a restart has forgotten, only costs space.

const (
	// minShared is the size below which a difference saves too little. The search for one doubles the writer's time
	// for rows of 1 KiB. At full speed, their backlog would grow to its bound and double the member's memory.
	minShared = 2048
	// skippedComparisons is the number of comparisons that a family leaves out after one that found no similar value.
	skippedComparisons = 32
	// splitsPerSuccess is the number of keys that may leave a family after one for which that has paid off.
	splitsPerSuccess = 8
)

// shareable says whether a row may have a base, or become one. No byte of a Secret may be anywhere but in its own row.
// Encrypted values are never similar.
func shareable(r *Row) bool {
	return len(r.Value) >= minShared && !bytes.Contains(r.Key, []byte("/secrets/")) && !bytes.HasPrefix(r.Value, []byte("k8s:enc:"))
}

// sharer chooses the bases of new rows. Only the writer uses it.
type sharer struct {
	rows     *reader // on the writer's connection
	bases    baseCache[*delta.Base]
	families families
	// delta is that of the last row that got a base. trial and last are for comparisons.
	delta, trial delta.Delta
	last         delta.Base
}

// newSharer returns a sharer that keeps bases, with their indexes, in half of Options.BaseBytes.
func newSharer(w *sqlite.Conn, o Options) *sharer {
	return &sharer{rows: &reader{Conn: w}, bases: baseCache[*delta.Base]{limit: int(o.BaseBytes / 2), total: o.cachedBases}}
}

// share returns the id of the base for a row that is about to be inserted, and leaves the difference in s.delta. It
// inserts the base if it is new. The id is 0 if the value stays whole.
func (s *sharer) share(r *Row) (id int64, err error) {
	if !shareable(r) {
		return 0, nil
	}
	names, f := s.families.find(r.Key)
	size := len(r.Value)
	cost := size
	base, err := s.base(f.base)
	if err != nil {
		return 0, err
	}
	// A small value must not keep a large base from being freed.
	if base == nil {
		f.base = 0
	} else if base.Len() <= 2*size && s.delta.Diff(base, r.Value, size*3/4) {
		id = f.base
		cost = s.delta.Size()
	}
	far := cost > size/4
	f.spent += int64(cost)
	if f.spent >= 2*int64(size) && f.due() {
		closer, err := s.isCloser(f.last, r.Value, cost*2/3)
		if err != nil {
			return 0, err
		}
		f.compared(far && !closer)
		if closer {
			id = r.Seq
			f.base = r.Seq
			s.delta.Whole(r.Value)
			s.families.allowMoreSplits(names)
			if err := s.rows.Exec("INSERT INTO base (id, bytes) VALUES (?, ?)", id, r.Value); err != nil {
				return 0, err
			}
		}
	}
	f.last = r.Seq
	s.families.save(names, f, far)
	return id, nil
}

// base returns a base with its index, or nil if no base has this id.
func (s *sharer) base(id int64) (*delta.Base, error) {
	if base, ok := s.bases.get(id); ok || id == 0 {
		return base, nil
	}
	base := cmp.Or(s.bases.reuse(), new(delta.Base))
	value, err := readBase(s.rows.Conn, id, base.Bytes())
	if err != nil || len(value) == 0 {
		return nil, err
	}
	base.Reset(value)
	s.bases.put(id, base, base.Size())
	return base, nil
}

// isCloser says whether a value differs from that of a row by at most limit bytes. The row may be gone.
func (s *sharer) isCloser(seq int64, value []byte, limit int) (closer bool, err error) {
	err = s.rows.Each(selectRow, func(c *sqlite.Row) error {
		r, err := s.rows.rowOf(c)
		if err != nil {
			return err
		}
		s.last.Reset(r.Value)
		closer = s.trial.Diff(&s.last, value, limit)
		return nil
	}, seq)
	if isBadRow(err) {
		return false, nil // no reason to refuse writes; whoever needs that row reports the corruption
	}
	return closer, err
}
