// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"context"
	"database/sql"
	"errors"
	"time"
)

// SQLite writes as many bytes as it deletes. A whole run in one transaction would take a slow disk for seconds, while
// the WAL waits for a sync. So one transaction records that the versions are missing, and small ones delete the blocks.
// The blocks that a crash leaves are true, and a later compaction deletes them.
//
// Where possible, a run deletes old blocks in the transactions that add its own. The new blocks then take the pages of
// the old ones, so each page is written once. Any other deletion makes SQLite fill the gap from the end of the file.

// crowdedSuffix follows the name of a resource in the table complete. Such a row says that the resource took more than
// half of the history when versions up to the row's revision were deleted. No resource has a slash in its name.
const crowdedSuffix = "/crowded"

// expiry chooses the blocks that Retention does not keep any longer, and deletes them. After a transaction has failed,
// the expiry must not be used again, because the file may not have the record of what was chosen.
type expiry struct {
	s      *Store
	kept   ledger
	blocks []int64 // chosen, and not deleted yet
}

// newExpiry reads what the file contains.
func (s *Store) newExpiry(ctx context.Context, tx *sql.Tx) (*expiry, error) {
	kept, err := readLedger(ctx, tx)
	if err != nil {
		return nil, err
	}
	err = tx.QueryRowContext(ctx, "SELECT max(coalesce(max(id), 0), ?) FROM block", s.lastBlock).Scan(&s.lastBlock)
	return &expiry{s: s, kept: kept}, err
}

// makeRoom deletes about as many old bytes as the run is about to write, if Retention lets any go. It may also decide
// that the run does not keep a resource, or anything at all.
func (r *Run) makeRoom(ctx context.Context, tx *sql.Tx) error {
	if r.expiry == nil {
		if err := r.beginExpiry(ctx, tx); err != nil {
			return err
		}
	}
	e := r.expiry
	for i := range r.blocks {
		e.kept.add(r.revision, r.blocks[i].resource, int64(r.blocks[i].size()))
	}
	for i := range r.stubs {
		e.kept.add(r.revision, stubs, int64(stubSize(r.stubs[i].Key)))
	}
	cuts, err := e.chooseExcess(ctx, tx)
	if err != nil {
		return err
	}
	for _, c := range cuts {
		if c.revision >= r.revision {
			r.left[c.resource] = true
		}
	}
	return e.deleteSome(ctx, tx, r.waiting)
}

// beginExpiry chooses the first blocks whose pages the run can take.
func (r *Run) beginExpiry(ctx context.Context, tx *sql.Tx) (err error) {
	if r.expiry, err = r.s.newExpiry(ctx, tx); err != nil {
		return err
	}
	if err := r.expiry.chooseOld(ctx, tx, r.began); err != nil {
		return err
	}
	if c, ok := r.expiry.kept.earlyCut(r.s.opts.Retention.Bytes); ok && c.revision < r.revision {
		return r.expiry.choose(ctx, tx, c)
	}
	return nil
}

// prune deletes what the run has chosen, and whatever else is too old or does not fit.
func (r *Run) prune(ctx context.Context) {
	s := r.s
	pruned := s.expire(ctx, r.expiry, func(tx *sql.Tx, e *expiry) error {
		if err := e.chooseOld(ctx, tx, r.began); err != nil {
			return err
		}
		_, err := e.chooseExcess(ctx, tx)
		return err
	})
	if !pruned {
		return
	}
	// Runs without blocks stay while they are young, because they record that time has passed.
	s.write(ctx, "delete old runs", func(tx *sql.Tx) error {
		longest := s.opts.Retention.longest()
		last, err := lastOld(ctx, tx, "run", r.began, longest)
		if err != nil {
			return err
		}
		_, err = tx.ExecContext(ctx, "DELETE FROM run WHERE revision <= ? AND id NOT IN (SELECT run FROM block)", last)
		return errors.Join(err, pruneTimeBounds(ctx, tx, r.began.Add(-longest).Unix(), last))
	})
}

// expire deletes the blocks of an expiry, which may be nil, and those that choose adds. It says whether all are gone.
func (s *Store) expire(ctx context.Context, e *expiry, choose func(*sql.Tx, *expiry) error) bool {
	ok := s.write(ctx, "choose versions to delete", func(tx *sql.Tx) (err error) {
		if e == nil {
			if e, err = s.newExpiry(ctx, tx); err != nil {
				return err
			}
		}
		return choose(tx, e)
	})
	for ok && len(e.blocks) > 0 {
		ok = s.write(ctx, "delete versions", func(tx *sql.Tx) error {
			if err := e.deleteSome(ctx, tx, waitBytes); err != nil {
				return err
			}
			return readLastPages(ctx, tx)
		})
		s.limitWAL(ctx)
	}
	return ok
}

// deleteSome deletes chosen blocks, as close to so many bytes as their sizes allow, and at least one.
func (e *expiry) deleteSome(ctx context.Context, tx *sql.Tx, bytes int) error {
	for deleted := 0; len(e.blocks) > 0; e.blocks = e.blocks[1:] {
		var size int
		err := tx.QueryRowContext(ctx, "SELECT size FROM block WHERE id = ?", e.blocks[0]).Scan(&size)
		if err != nil && !errors.Is(err, sql.ErrNoRows) { // the file may have been replaced by an empty one
			return err
		}
		if deleted > 0 && deleted+size/2 > bytes {
			return nil
		}
		if _, err := tx.ExecContext(ctx, "DELETE FROM block WHERE id = ?", e.blocks[0]); err != nil {
			return err
		}
		deleted += size
	}
	return nil
}

// selectLastPages selects the pages that a commit moves into the free ones.
const selectLastPages = `WITH RECURSIVE moved (n, last) AS (
		SELECT page_count - freelist_count, page_count FROM pragma_page_count, pragma_freelist_count
		UNION ALL SELECT n + 1, last FROM moved WHERE n < last)
	SELECT count(data) FROM moved CROSS JOIN sqlite_dbpage WHERE pgno = n`

// readLastPages reads the pages that the commit will move. SQLite reads them from the last one downwards, so that the
// kernel would fetch each one alone.
func readLastPages(ctx context.Context, tx *sql.Tx) error {
	_, err := tx.ExecContext(ctx, selectLastPages)
	return err
}

// runsWithBlocks leaves out the empty runs, so that the history is not said to begin later than it does.
const runsWithBlocks = "(SELECT revision, time FROM run WHERE EXISTS (SELECT 1 FROM block WHERE block.run = run.id))"

// chooseOld chooses the blocks that are older than the age of their resource, and deletes the old stubs.
func (e *expiry) chooseOld(ctx context.Context, tx *sql.Tx, now time.Time) error {
	retention := &e.s.opts.Retention
	for _, resource := range e.kept.resources() {
		table, age := runsWithBlocks, retention.Of(resource)
		if resource == stubs {
			table, age = "stub_run", retention.Age
		}
		last, err := lastOld(ctx, tx, table, now, age)
		if err != nil {
			return err
		}
		if err := e.choose(ctx, tx, cut{resource: resource, revision: last}); err != nil {
			return err
		}
	}
	return nil
}

// lastOld returns the revision of the last compaction in a table before the first one that is not older than an age.
// It returns -1 if there is none. A compaction may have a wrong time. If the clock was behind, the compactions before
// it may still be young. If the clock was ahead, the compaction is only taken for young if all later ones are.
func lastOld(ctx context.Context, tx *sql.Tx, table string, now time.Time, age time.Duration) (revision int64, err error) {
	err = tx.QueryRowContext(ctx, `SELECT coalesce(max(revision), -1) FROM `+table+` WHERE revision < (
		SELECT coalesce(min(revision), 1 << 62) FROM `+table+`
		WHERE time >= ?1 AND (time <= ?2 OR revision > (SELECT coalesce(max(revision), 0) FROM `+table+` WHERE time < ?1)))`,
		now.Add(-age).Unix(), now.Unix()).Scan(&revision)
	return revision, err
}

// chooseExcess chooses blocks until the rest fits into the size of the history, and returns the cuts.
func (e *expiry) chooseExcess(ctx context.Context, tx *sql.Tx) (cuts []cut, err error) {
	limit := e.s.opts.Retention.Bytes
	for e.kept.total() > limit {
		c := e.kept.nextCut(limit)
		if err := e.choose(ctx, tx, c); err != nil {
			return nil, err
		}
		cuts = append(cuts, c)
	}
	return cuts, nil
}

// choose chooses the blocks of a cut, and records that their versions are missing. Stubs are deleted immediately.
func (e *expiry) choose(ctx context.Context, tx *sql.Tx, c cut) error {
	removed := e.kept.remove(c)
	if len(removed) == 0 {
		return nil
	}
	if c.crowded != "" {
		if err := complete(ctx, tx, c.crowded+crowdedSuffix, c.revision); err != nil {
			return err
		}
	}
	for _, resource := range removed.resources() {
		if resource == stubs {
			if err := dropStubs(ctx, tx, c.revision); err != nil {
				return err
			}
			continue
		}
		err := list(ctx, tx, &e.blocks, `SELECT id FROM block
			WHERE resource = ? AND run IN (SELECT id FROM run WHERE revision BETWEEN ? AND ?) ORDER BY run, id`,
			resource, removed[0].revision, c.revision)
		if err := errors.Join(err, complete(ctx, tx, c.resource, c.revision)); err != nil {
			return err
		}
	}
	return nil
}
