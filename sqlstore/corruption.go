// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"errors"
	"fmt"
	"syscall"

	"go.uber.org/zap"

	"keelson.io/keelson/sqlstore/mvcc"
	"keelson.io/keelson/sqlstore/sqldb"
)

// Corruption returns the corruption that was last found in the database, or nil. It wraps sqldb.ErrCorrupt. It is
// forgotten after a scrub that finds none, and after a Restore. Until then the store gives no hash, and no copy of its
// pages. Sound rows can still be read.
func (s *Store) Corruption() error {
	if err := s.corruption.Load(); err != nil {
		return *err
	}
	return nil
}

// noteCorruption records corruption, whoever has found it. A read error of the disk counts while it lasts, but OnDamage
// is not told of it: the file may be sound.
func (s *Store) noteCorruption(err error) {
	if s.corruption.Swap(&err) == nil {
		s.logError("corruption was found in this member's store. See \"The store is corrupt\" in docs/troubleshooting.md",
			err, corruptKey(err))
		s.scrubs.request() // the disk may only have failed for a moment
	}
	if s.opts.DB.OnDamage != nil && !isReadError(err) {
		s.opts.DB.OnDamage(err)
	}
}

func isReadError(err error) bool { return errors.Is(err, syscall.EIO) }

// corruptKey names the key of a corrupt row in the server log, if an error has one.
func corruptKey(err error) zap.Field {
	if row, ok := errors.AsType[*sqldb.RowError](err); ok {
		return zap.String("key", row.Key)
	}
	return zap.Skip()
}

// noted records an error if it is corruption, and returns it.
func (s *Store) noted(err error) error {
	if errors.Is(err, sqldb.ErrCorrupt) {
		s.noteCorruption(err)
	}
	return err
}

// A checksum can't tell that a corrupt tree hides a row. The index can: a compaction removes a version from it before
// it deletes the row. The functions below must run while no Restore can replace the database, and after the read.

// missingRows records and returns the corruption that the database lacks rows of the index.
func (s *Store) missingRows(revision int64) error {
	return s.noted(fmt.Errorf("sqlstore: %s: %w. A row near revision %d is missing from its B-tree",
		s.opts.DB.Path, sqldb.ErrCorrupt, revision))
}

// checkGone is for a write whose row a read has not found. It returns nil if a compaction or a Restore explains that.
// committed is the last row that SQLite had before the read.
func (s *Store) checkGone(key string, m *mvcc.Meta, committed int64) error {
	e, ok := s.view.Load().Tree.Get(key)
	if !ok || m.Seq > committed {
		return nil
	}
	if now := e.Write(m.Revision, m.Sub); now == nil || now.Seq != m.Seq {
		return nil
	}
	return s.missingRows(m.Revision)
}

// scanned follows a scan that must find all rows from a revision on.
type scanned struct {
	from      int64 // that revision
	committed int64 // the last row that SQLite had before the scan

	rows  int   // that were wanted
	last  int64 // the last row that was seen
	gap   bool  // a row did not follow the one before
	ended bool  // a row after the wanted ones was seen
}

// add takes the next row of the scan. wanted is false for the one that ends it.
func (c *scanned) add(r *sqldb.Row, wanted bool) {
	follows := r.Seq == c.last+1
	c.last = r.Seq
	c.ended = !wanted
	if r.Revision < c.from {
		return
	}
	first := r.Revision == c.from && r.Sub == 0
	if !follows && !first {
		c.gap = true
	}
	if wanted {
		c.rows++
	}
}

// checkScan returns an error if a scan has missed rows before the revision end. It walks the index only if the numbers
// of the rows leave a doubt.
func (s *Store) checkScan(c *scanned, end int64) error {
	reachedEnd := c.ended || c.last >= c.committed
	if reachedEnd && !c.gap {
		return nil
	}
	want := 0
	s.view.Load().Tree.Scan("", "", func(e *mvcc.Entry) bool {
		want += e.Since(end) - e.Since(c.from)
		return true
	})
	if c.rows < want {
		return s.missingRows(c.from)
	}
	return nil
}
