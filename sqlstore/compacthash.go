// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"context"
	"errors"
	"slices"
	"sync"

	"go.uber.org/zap"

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
// including etcd members, but may remember different numbers of them.
func (s *Store) CompactHashes() []HashResult {
	s.compactHashes.mu.Lock()
	defer s.compactHashes.mu.Unlock()
	newest := slices.Clone(s.compactHashes.hashes)
	slices.Reverse(newest)
	return newest
}

// hashCompactions hashes compactions before their rows are deleted. If it fails, members are compared at the next
// compaction.
func (s *Store) hashCompactions(ctx context.Context, ordered []compaction, p *pace) {
	if len(ordered) == 0 {
		return
	}
	last := ordered[len(ordered)-1].at
	defer s.compactHashes.settle(last)
	hashes, err := s.hashAll(ctx, ordered, p)
	if err != nil {
		if ctx.Err() == nil {
			s.log.Warn("no hash of a compaction", zap.Int64("compact-revision", last), zap.Error(err))
		}
		return
	}
	for _, h := range hashes {
		s.compactHashes.add(h)
	}
}

// errHashed ends a scan after the last relevant row.
var errHashed = errors.New("all is hashed")

// hashAll returns the hashes that etcd computes while it compacts. Each covers the writes up to a compaction, without
// those that the compaction before has removed. Compactions are hashed together if they were ordered while another one
// ran, or while this member caught up. Then the rows are read only once for all of them.
func (s *Store) hashAll(ctx context.Context, ordered []compaction, p *pace) ([]HashResult, error) {
	s.mu.Lock() // waits until the batch that ordered the compactions is with the writer
	now := *s.view.Load()
	s.mu.Unlock()
	hashes := make([]*kvHash, len(ordered))
	for i, c := range ordered {
		w := now
		w.CompactRevision = c.after
		hashes[i] = &kvHash{view: &w, rev: c.at, nothingKept: !anyAt(&w, c.at, liveOrDeleted)}
	}
	// The rows are read page by page, which is safe because only this goroutine deletes rows. A long read transaction
	// would keep the -wal file from being emptied.
	err := s.db.use(ctx, func(db *sqldb.DB) error {
		for _, h := range hashes {
			h.RowHash = NewRowHash()
		}
		if err := db.FlushToRead(ctx); err != nil {
			return err
		}
		return db.ScanWith(ctx, 1, new(sqldb.Arena), func(r sqldb.Row) error {
			if r.Revision > ordered[len(ordered)-1].at {
				return errHashed
			}
			for _, h := range hashes {
				h.add(r)
			}
			return p.rest(ctx)
		})
	})
	if err != nil && !errors.Is(err, errHashed) {
		return nil, err
	}
	out := make([]HashResult, len(ordered))
	for i, c := range ordered {
		out[i] = HashResult{Hash: hashes[i].Sum(), CompactRevision: c.after, HashRevision: c.at}
	}
	return out, nil
}
