// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"

	"go.uber.org/zap"

	"keelson.io/keelson/sqlstore/mvcc"
	"keelson.io/keelson/sqlstore/sqldb"
)

// maxCompactHashes is the number of remembered hashes of compactions, as in etcd.
const maxCompactHashes = 10

// compaction is a compaction at revision at that the log has ordered. Its hash covers the writes up to at that a
// compaction at after has left.
type compaction struct{ after, at int64 }

// compactHashes are the hashes of the newest compactions. All members compact at the same revisions, so the hashes can
// be compared without reading the database. They are lost at a restart.
type compactHashes struct {
	mu      sync.Mutex
	hashes  []HashResult            // by revision, the newest last
	pending map[int64]chan struct{} // by revision; closed when an ordered compaction is hashed
}

// at returns the hash of a compaction at rev, if it is remembered. It waits for the hash of a compaction that was
// ordered: the result of a call after the compaction must not depend on the speed of hashing.
func (c *compactHashes) at(ctx context.Context, rev int64) (HashResult, bool, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if hashed := c.pending[rev]; hashed != nil {
		c.mu.Unlock()
		select {
		case <-hashed:
		case <-ctx.Done():
		}
		c.mu.Lock()
		if err := ctx.Err(); err != nil {
			return HashResult{}, false, err
		}
	}
	i := slices.IndexFunc(c.hashes, func(h HashResult) bool { return h.HashRevision == rev })
	if i < 0 {
		return HashResult{}, false, nil
	}
	return c.hashes[i], true, nil
}

// order announces that the compaction at rev will be hashed.
func (c *compactHashes) order(rev int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pending == nil {
		c.pending = make(map[int64]chan struct{})
	}
	c.pending[rev] = make(chan struct{})
}

func (c *compactHashes) add(h HashResult) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hashes = append(c.hashes, h)
	c.hashes = slices.Delete(c.hashes, 0, max(0, len(c.hashes)-maxCompactHashes))
}

// settle informs the waiters that no further hashes of compactions up to rev will come.
func (c *compactHashes) settle(rev int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for at, hashed := range c.pending {
		if at <= rev {
			close(hashed)
			delete(c.pending, at)
		}
	}
}

func (c *compactHashes) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hashes = nil
}

// CompactHashes returns the hashes of the newest compactions, the newest first. HashRevision is the revision of the
// compaction, CompactRevision that of the compaction before it. Members with the same log have the same hashes,
// including etcd members, but may remember different numbers of them. A store with a Corruption has none.
func (s *Store) CompactHashes() []HashResult {
	if s.Corruption() != nil {
		return nil
	}
	s.compactHashes.mu.Lock()
	defer s.compactHashes.mu.Unlock()
	newest := slices.Clone(s.compactHashes.hashes)
	slices.Reverse(newest)
	return newest
}

// hashedRows are the digests of the rows that earlier hashes have covered, and that later ones may cover. They take 16
// bytes for each key. Only the goroutine that compacts uses them.
type hashedRows struct {
	digests []digest     // in the order of rows
	last    int64        // the last row that was hashed
	written *writtenRows // newer rows; without them, all rows are read
}

// forget makes the next hash read all rows up to a revision.
func (k *hashedRows) forget(revision int64) {
	k.written.take(revision)
	k.digests, k.last = nil, 0
}

// hashCompactions hashes compactions before their rows are deleted. If it fails, members are compared at the next
// compaction.
func (s *Store) hashCompactions(ctx context.Context, ordered []compaction, known *hashedRows, p *pace) {
	if len(ordered) == 0 {
		return
	}
	last := ordered[len(ordered)-1].at
	defer s.compactHashes.settle(last)
	if s.Corruption() != nil {
		known.forget(last)
		return
	}
	hashes, err := s.hashAll(ctx, ordered, known, p)
	if err != nil {
		known.forget(last)
		if ctx.Err() == nil {
			s.log.Warn("cannot compute the hash of a compaction for the corruption check",
				zap.Int64("compact-revision", last), zap.Error(err))
		}
		return
	}
	for _, h := range hashes {
		s.compactHashes.add(h.HashResult)
	}
}

// compactHash is the hash of a compaction while it is computed.
type compactHash struct {
	HashResult
	// live are the rows that count although they are not newer than the compaction before.
	live rowSet
}

// add adds the next row, of a revision, if it counts.
func (h *compactHash) add(d digest, revision int64) {
	if revision <= h.HashRevision && (revision > h.CompactRevision || h.live.has(d.seq)) {
		h.Hash = ConcatenateCRC(h.Hash, d.sum, d.size)
	}
}

// liveRows returns the rows of the keys that exist at a revision.
func liveRows(w *mvcc.View, rev int64) rowSet {
	rows := rowSet{}
	w.Tree.Scan("", "", func(e *mvcc.Entry) bool {
		if m := e.Latest(rev); m != nil && !m.Tombstone() {
			rows.add(m.Seq)
		}
		return true
	})
	return rows
}

// errHashed ends a scan after the last relevant row.
var errHashed = errors.New("all is hashed")

// hashAll returns the hashes that etcd computes while it compacts. Each covers the writes up to a compaction, without
// those that the compaction before has removed. Compactions are hashed together if they were ordered while another one
// ran, or while this member caught up. It reads only the rows that known lacks, and brings known up to date.
func (s *Store) hashAll(ctx context.Context, ordered []compaction, known *hashedRows, p *pace) ([]compactHash, error) {
	s.mu.Lock() // waits until the batch that ordered the compactions is with the writer
	view := s.view.Load()
	s.mu.Unlock()
	hashes := make([]compactHash, len(ordered))
	for i, c := range ordered {
		at := c.at
		if !anyAt(view, at, liveOrDeleted) { // as in HashKV
			at = c.after
		}
		h := compactHash{HashResult{Hash: NewRowHash().Sum(), CompactRevision: c.after, HashRevision: c.at}, liveRows(view, at)}
		for _, d := range known.digests {
			h.add(d, c.after) // no known row is newer
		}
		hashes[i] = h
		if err := p.rest(ctx); err != nil {
			return nil, err
		}
	}
	newest := &hashes[len(hashes)-1]
	known.digests = slices.DeleteFunc(known.digests, func(d digest) bool { return !newest.live.has(d.seq) })
	if cap(known.digests) > 4*len(known.digests) {
		known.digests = slices.Clone(known.digests)
	}
	err := s.eachNewRow(ctx, known, compaction{after: ordered[0].after, at: newest.HashRevision}, p, func(r writtenRow) {
		for i := range hashes {
			hashes[i].add(r.digest, r.revision)
		}
		if known.last = r.seq; newest.live.has(r.seq) {
			known.digests = append(known.digests, r.digest)
		}
	})
	if err != nil {
		return nil, err
	}
	if len(known.digests) < newest.live.len() {
		return nil, s.missingRows(newest.CompactRevision)
	}
	return hashes, nil
}

// eachNewRow passes the rows after known.last to fn, up to a compaction. It reads only those from before the start, or
// from before a hash has failed.
func (s *Store) eachNewRow(ctx context.Context, known *hashedRows, c compaction, p *pace, fn func(writtenRow)) error {
	if err := s.db.now().FlushToRead(ctx); err != nil {
		return err
	}
	written := known.written.take(c.at)
	unread := unreadRows{compaction: c, from: known.last + 1, end: writtenRow{digest{seq: math.MaxInt64}, c.at + 1}}
	if len(written) > 0 {
		unread.end = written[0]
	}
	if unread.from != unread.end.seq {
		if err := s.scanDigests(ctx, unread, p, fn); err != nil {
			return err
		}
	}
	for i, r := range written {
		fn(r)
		if i%removedTogether == 0 {
			if err := p.rest(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// unreadRows are the rows up to a compaction whose digests are not known.
type unreadRows struct {
	compaction
	from int64      // the first one
	end  writtenRow // the row after the last one, which may have the same revision
}

// scanDigests reads rows, and passes their digests to fn.
func (s *Store) scanDigests(ctx context.Context, u unreadRows, p *pace, fn func(writtenRow)) error {
	// The rows are read page by page, which is safe because only this goroutine deletes rows. A long read transaction
	// would keep the -wal file from being emptied.
	recent := scanned{from: u.after + 1, committed: s.cache.Committed()}
	var rows digester
	err := s.db.now().ScanSums(ctx, u.from, p.rest, func(r *sqldb.RowSum) error {
		wanted := r.Revision <= u.at && r.Seq < u.end.seq
		recent.add(&r.Row, wanted)
		if !wanted {
			return errHashed
		}
		fn(writtenRow{rows.of(r), r.Revision})
		return nil
	})
	if err != nil && !errors.Is(err, errHashed) {
		return err
	}
	return s.checkScan(&recent, max(u.end.revision, recent.from))
}
