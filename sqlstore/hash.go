// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"context"
	"hash/crc32"

	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/mvcc"
	"keelson.io/keelson/sqlstore/sqldb"
)

// HashResult is a hash of the history. CompactRevision is the compacted revision, and Current the store's revision,
// at the time of hashing.
type HashResult struct {
	Hash            uint32
	CompactRevision int64
	HashRevision    int64
	Current         int64
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// HashKV returns the hash that an etcd member with the same log returns for revision rev (0: the current revision).
// It is the CRC-32C over the bucket's name and, in revision order, the bbolt key and the encoded KeyValue of every
// write up to rev.
//
// Writes at or below the compacted revision only count if a compaction at rev would keep them. If it would keep no
// write at all, they all count. A tombstone at the compacted revision never counts. If the store remembers a hash
// from a compaction at rev (see CompactHashes), that hash is returned.
//
// Errors: ErrCompacted, ErrFutureRevision, sqldb.ErrBehind, Corruption, ctx's, or another one of the database.
func (s *Store) HashKV(ctx context.Context, rev int64) (HashResult, error) {
	if err := s.Corruption(); err != nil {
		return HashResult{}, err
	}
	start := s.opts.DB.Clock.Now()
	defer func() { s.opts.Metrics.HashRevDuration.Observe(s.millisSince(start) / 1e3) }()
	if rev > 0 { // 0 stands for the newest revision, even if the first compaction was at 0
		if h, ok, err := s.compactHashes.at(ctx, rev); ok || err != nil {
			h.Current = s.Revision()
			return h, err
		}
	}
	for {
		w := s.view.Load()
		if rev > 0 && rev < w.CompactRevision {
			return HashResult{}, ErrCompacted
		}
		if rev > w.Revision {
			return HashResult{}, ErrFutureRevision
		}
		at := rev
		if at == 0 {
			at = w.Revision
		}
		h := &kvHash{view: w, rev: at, nothingKept: !anyAt(w, at, liveOnly)}
		stale := false
		err := s.readAll(ctx, func(ctx context.Context, v *sqldb.View) error {
			// Rows are deleted only after the compacted revision has moved. If it has not moved, this snapshot holds
			// all rows of the view.
			now := s.view.Load()
			if stale = now.CompactRevision != w.CompactRevision || now.Restores != w.Restores; stale {
				return nil
			}
			return h.scan(ctx, v)
		})
		if err != nil {
			return HashResult{}, err
		}
		if !stale {
			return HashResult{Hash: h.Sum(), CompactRevision: w.CompactRevision, HashRevision: at, Current: w.Revision}, nil
		}
	}
}

// presence selects the keys that anyAt looks for.
type presence int

const (
	liveOnly      presence = iota // those that exist at the revision
	liveOrDeleted                 // also those deleted by the revision itself
)

// anyAt reports whether such a key exists.
func anyAt(w *mvcc.View, rev int64, p presence) (found bool) {
	w.Tree.Scan("", "", func(e *mvcc.Entry) bool {
		v := e.Latest(rev)
		found = v != nil && (!v.Tombstone() || p == liveOrDeleted && v.Revision == rev)
		return !found
	})
	return found
}

// RowHash is the hash of HashKV over the rows that are added, in the order of revisions. The caller leaves out the
// rows that HashKV does not count.
type RowHash struct {
	sum uint32
	buf []byte
}

// NewRowHash returns the hash of no rows: that of the bucket's name, which etcd hashes first.
func NewRowHash() *RowHash { return &RowHash{sum: crc32.Update(0, castagnoli, []byte("key"))} }

// Sum returns the hash of the rows added so far.
func (h *RowHash) Sum() uint32 { return h.sum }

// Add hashes a row as etcd has it in its key bucket.
func (h *RowHash) Add(r sqldb.Row) {
	b := boltfile.AppendValue(boltfile.AppendKey(h.buf[:0], &r), &r)
	h.buf = b
	h.sum = crc32.Update(h.sum, castagnoli, b)
}

// kvHash is the hash of the rows that count at a revision.
type kvHash struct {
	*RowHash
	view        *mvcc.View
	rev         int64
	nothingKept bool // compaction at rev would keep nothing
}

// scan hashes all rows of a snapshot.
func (h *kvHash) scan(ctx context.Context, v *sqldb.View) error {
	h.RowHash = NewRowHash()
	return v.Scan(ctx, func(r sqldb.Row) error {
		h.add(r)
		return nil
	})
}

func (h *kvHash) add(r sqldb.Row) {
	if r.Revision > h.rev || (r.Revision <= h.view.CompactRevision && !h.keeps(r)) {
		return
	}
	h.Add(r)
}

// keeps says whether a row at or below the compacted revision counts.
func (h *kvHash) keeps(r sqldb.Row) bool {
	if r.Tombstone {
		return false
	}
	e, ok := h.view.Tree.Get(mvcc.StringOf(r.Key))
	if !ok {
		return false
	}
	at := h.rev
	if h.nothingKept {
		at = h.view.CompactRevision
	}
	v := e.At(at)
	return v.Exists() && v.Seq == r.Seq
}

// Hash returns a hash of the whole history and its revision. It can only be compared with hashes of the same node.
// HashKV compares members.
func (s *Store) Hash(ctx context.Context) (uint32, int64, error) {
	if err := s.Corruption(); err != nil {
		return 0, 0, err
	}
	start := s.opts.DB.Clock.Now()
	defer func() { s.opts.Metrics.HashDuration.Observe(s.millisSince(start) / 1e3) }()
	w := s.view.Load()
	h := &kvHash{view: &mvcc.View{Tree: w.Tree, Revision: w.Revision, CompactRevision: -1}, rev: 1<<63 - 1}
	err := s.readAll(ctx, func(ctx context.Context, v *sqldb.View) error { return h.scan(ctx, v) })
	if err != nil {
		return 0, 0, err
	}
	return h.Sum(), w.Revision, nil
}
