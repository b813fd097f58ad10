// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"context"
	"database/sql"
	"errors"
)

// The tables moment and proposed bound the revision of a time from below and from above. Every row is true by itself,
// so a missing row only widens the bounds.

// timeBounds are rows for both tables, by second.
type timeBounds struct{ highest, lowest map[int64]int64 }

func newTimeBounds() timeBounds { return timeBounds{map[int64]int64{}, map[int64]int64{}} }

// add notes a write. Its time is as in sqldb.Row.
func (b timeBounds) add(revision, time int64) {
	second := max(time, -time) / 1000
	if second == 0 {
		return
	}
	b.highest[second] = max(b.highest[second], revision)
	if time < 0 {
		return // the revision may have been proposed earlier
	}
	if lowest, ok := b.lowest[second]; !ok || revision < lowest {
		b.lowest[second] = revision
	}
}

func (b timeBounds) write(ctx context.Context, tx *sql.Tx) error {
	for statement, rows := range map[string]map[int64]int64{
		"INSERT INTO moment VALUES (?, ?) ON CONFLICT DO UPDATE SET revision = max(revision, excluded.revision)":   b.highest,
		"INSERT INTO proposed VALUES (?, ?) ON CONFLICT DO UPDATE SET revision = min(revision, excluded.revision)": b.lowest,
	} {
		if len(rows) == 0 {
			continue
		}
		insert, err := tx.PrepareContext(ctx, statement) // the end of the transaction closes it
		if err != nil {
			return err
		}
		for second, revision := range rows {
			if _, err := insert.ExecContext(ctx, second, revision); err != nil {
				return err
			}
		}
	}
	return nil
}

// pruneTimeBounds deletes the rows before a second, except for the time of each revision at which the history of a
// resource begins, or may begin later. Rows above the last expired revision stay too, because the clock may be ahead.
func pruneTimeBounds(ctx context.Context, tx *sql.Tx, second, expired int64) error {
	_, err := tx.ExecContext(ctx, `DELETE FROM proposed WHERE second < ?1 AND revision <= ?2;
		DELETE FROM moment WHERE second < ?1 AND revision <= ?2 AND second NOT IN (
			SELECT (SELECT second FROM moment WHERE moment.revision >= start.revision ORDER BY revision, second LIMIT 1)
			FROM (SELECT 0 AS revision UNION SELECT revision FROM complete UNION SELECT revision FROM through
				UNION SELECT revision FROM run UNION SELECT revision FROM stub_run) AS start
			WHERE start.revision <= (SELECT max(revision) FROM moment WHERE second < ?1))`, second, expired)
	return err
}

// Date records when the revisions of this compaction and of the one before were written, because the history may begin
// at them, and they may be of resources that are not kept. timeOf returns a time by which a revision was written, in
// milliseconds since 1970, or 0.
func (r *Run) Date(timeOf func(revision int64) int64) {
	for _, revision := range []int64{r.previous, r.revision} {
		if revision > 0 {
			r.timeBounds.add(revision, -timeOf(revision))
		}
	}
}

// Witness records that a revision has been written by now. It is for a revision whose own time is unknown.
func (s *Store) Witness(ctx context.Context, revision int64) {
	b := newTimeBounds()
	b.add(revision, -s.opts.Clock.Now().UnixMilli())
	s.write(ctx, "record the time", func(tx *sql.Tx) error { return b.write(ctx, tx) })
}

// RevisionAt returns the newest revision that is known to be written before a time. The time is in milliseconds since
// 1970, and rounded down to a second. The result is 0 if there is no such revision.
func (s *Store) RevisionAt(ctx context.Context, time int64) (int64, error) {
	return s.queryInt(ctx, "SELECT revision FROM moment WHERE second < ? ORDER BY second DESC LIMIT 1", time/1000)
}

// RevisionAfter returns the oldest revision that is known to be proposed in a later second than a time. The result is 0
// if there is no such revision.
func (s *Store) RevisionAfter(ctx context.Context, time int64) (int64, error) {
	return s.queryInt(ctx, "SELECT revision FROM proposed WHERE second > ? ORDER BY second LIMIT 1", time/1000)
}

// TimeOf returns the first second, in milliseconds since 1970, by whose end a revision is known to be written. It is 0
// if there is none.
func (s *Store) TimeOf(ctx context.Context, revision int64) (int64, error) {
	second, err := s.queryInt(ctx, "SELECT second FROM moment WHERE revision >= ? ORDER BY revision, second LIMIT 1", revision)
	return second * 1000, err
}

// queryInt returns the number that a query selects, or 0 if it selects no row.
func (s *Store) queryInt(ctx context.Context, query string, arg any) (n int64, err error) {
	err = s.read(ctx, func(db *sql.DB) error {
		err := db.QueryRowContext(ctx, query, arg).Scan(&n)
		if errors.Is(err, sql.ErrNoRows) {
			return nil
		}
		return err
	})
	return n, err
}
