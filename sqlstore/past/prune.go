// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"context"
	"database/sql"
	"errors"
)

// SQLite writes as many bytes as it deletes. A whole run in one transaction would take a slow disk for seconds, while
// the WAL waits for a sync. So one transaction records that the versions are missing, and small ones delete the blocks.
// The blocks that a crash leaves are true, and a later compaction deletes them.

// expiry has the ids of the blocks to delete, oldest first for each resource.
type expiry struct{ blocks []int64 }

// prune deletes the blocks and stubs that are too old, and then the oldest runs until the rest is small enough.
func (s *Store) prune(ctx context.Context) {
	now := s.opts.Clock.Now()
	longest := s.opts.Retention.Age
	tooOld := func(tx *sql.Tx, e *expiry) error {
		var resources []string
		if err := list(ctx, tx, &resources, "SELECT DISTINCT resource FROM block"); err != nil {
			return err
		}
		for _, resource := range resources {
			age := s.opts.Retention.Of(resource)
			longest = max(longest, age)
			if err := e.add(ctx, tx, resource, "revision < "+firstYoung("run"), now.Add(-age).Unix(), now.Unix()); err != nil {
				return err
			}
		}
		return dropOldStubs(ctx, tx, now, s.opts.Retention.Age)
	}
	tooMany := func(tx *sql.Tx, e *expiry) error { return e.addExcess(ctx, tx, s.opts.Retention.Bytes) }
	if !s.expire(ctx, tooOld) || !s.expire(ctx, tooMany) {
		return
	}
	s.write(ctx, "delete empty runs", func(tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, "DELETE FROM run WHERE id NOT IN (SELECT run FROM block)")
		return errors.Join(err, pruneTimeBounds(ctx, tx, now.Add(-longest).Unix()))
	})
}

// expire deletes the blocks that choose adds, and says whether all of them are gone.
func (s *Store) expire(ctx context.Context, choose func(*sql.Tx, *expiry) error) bool {
	e := new(expiry)
	ok := s.write(ctx, "choose versions to delete", func(tx *sql.Tx) error { return choose(tx, e) })
	for ok && len(e.blocks) > 0 {
		ok = s.write(ctx, "delete versions", func(tx *sql.Tx) error { return s.deleteSome(ctx, tx, e) })
	}
	return ok
}

// deleteSome deletes about waitBytes of the blocks.
func (s *Store) deleteSome(ctx context.Context, tx *sql.Tx, e *expiry) error {
	for deleted := 0; deleted < waitBytes && len(e.blocks) > 0; e.blocks = e.blocks[1:] {
		var size int
		var resource string
		err := tx.QueryRowContext(ctx, "DELETE FROM block WHERE id = ? RETURNING size, resource", e.blocks[0]).Scan(&size, &resource)
		if err != nil && !errors.Is(err, sql.ErrNoRows) { // the file may have been replaced by an empty one
			return err
		}
		if resource == secrets {
			s.erased.Store(false)
		}
		deleted += size
	}
	_, err := tx.ExecContext(ctx, readLastPages)
	return err
}

// readLastPages reads the pages that a commit moves into the free ones. SQLite reads them from the last one downwards,
// so that the kernel would fetch each one alone.
const readLastPages = `WITH RECURSIVE moved (n, last) AS (
		SELECT page_count - freelist_count, page_count FROM pragma_page_count, pragma_freelist_count
		UNION ALL SELECT n + 1, last FROM moved WHERE n < last)
	SELECT count(data) FROM moved CROSS JOIN sqlite_dbpage WHERE pgno = n`

// addExcess adds the blocks of the oldest compactions until the rest fits into a limit, and deletes their stubs.
func (e *expiry) addExcess(ctx context.Context, tx *sql.Tx, limit int64) error {
	var last sql.NullInt64 // the newest compaction that does not fit
	err := tx.QueryRowContext(ctx, `SELECT max(revision) FROM (
		SELECT revision, sum(size) OVER (ORDER BY revision DESC) AS total FROM (
			SELECT revision, size FROM (SELECT run AS id, sum(size) AS size FROM block GROUP BY run) JOIN run USING (id)
			UNION ALL SELECT revision, size FROM stub_run)
		) WHERE total > ?`, limit).Scan(&last)
	if err != nil || !last.Valid {
		return err
	}
	return errors.Join(e.add(ctx, tx, "", "revision <= ?", last.Int64), dropStubs(ctx, tx, last.Int64))
}

// firstYoung selects the revision of the first run in a table that is not older than the time ?1. ?2 is the present
// time. A run may have a wrong time. If the clock was behind, the runs before it may still be young. If the clock was
// ahead, the run is only taken for young if all later runs are.
func firstYoung(table string) string {
	return `(SELECT coalesce(min(revision), 1 << 62) FROM ` + table + `
		WHERE time >= ?1 AND (time <= ?2 OR revision > (SELECT coalesce(max(revision), 0) FROM ` + table + ` WHERE time < ?1)))`
}

// add adds the blocks of a resource, or of all if it is empty, from the runs that meet a condition. It records that
// their versions are missing.
func (e *expiry) add(ctx context.Context, tx *sql.Tx, resource, condition string, args ...any) error {
	var last sql.NullInt64
	err := tx.QueryRowContext(ctx, "SELECT max(revision) FROM run WHERE "+condition, args...).Scan(&last)
	if err != nil || !last.Valid {
		return err
	}
	before := len(e.blocks)
	err = list(ctx, tx, &e.blocks, `SELECT id FROM block
		WHERE ?1 IN (resource, '') AND run IN (SELECT id FROM run WHERE revision <= ?2) ORDER BY run, id`, resource, last.Int64)
	if err != nil || len(e.blocks) == before {
		return err
	}
	return complete(ctx, tx, resource, last.Int64)
}
