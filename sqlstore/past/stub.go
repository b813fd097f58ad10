// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"strings"
)

const (
	// secrets is the resource whose writes leave stubs. They do so whatever Retention keeps of their content, so that a
	// change of it leaves no gap.
	secrets = "secrets"
	// stubs stands for the stubs in the table complete. No resource has a slash in its name.
	stubs = "secrets/stubs"
	// stubBytes is about the space of a stub besides its key.
	stubBytes = 48
	// pageBytes is the size of the stubs that are read at a time, or one stub more.
	pageBytes = 64 << 10
)

// stubSize is about the space that the stub of a key takes.
func stubSize(key []byte) int { return len(key) + stubBytes }

// LeavesStub says whether AddStub takes the versions of a key.
func (r *Run) LeavesStub(key string) bool {
	return !r.left[""] && strings.Contains(key, secrets) && ResourceOf(key) == secrets
}

// AddStub adds all of a version but its value and its lease.
func (r *Run) AddStub(ctx context.Context, v *Version) {
	stub := *v
	stub.Value = nil
	r.stubs = append(r.stubs, stub)
	r.timeBounds.add(v.Revision, v.Time)
	r.waiting += stubSize(v.Key)
	r.unpruned += int64(stubSize(v.Key))
	if r.waiting >= waitBytes {
		r.write(ctx)
	}
}

func (r *Run) writeStubs(ctx context.Context, tx *sql.Tx) error {
	if len(r.stubs) == 0 {
		return nil
	}
	size := 0
	for i := range r.stubs {
		v := &r.stubs[i]
		size += stubSize(v.Key)
		_, err := tx.ExecContext(ctx, "INSERT OR REPLACE INTO stub VALUES (?, ?, ?, ?, ?, ?, ?)",
			v.Key, v.Revision, v.End, v.CreateRevision, v.Version, v.Time, r.revision)
		if err != nil {
			return err
		}
	}
	_, err := tx.ExecContext(ctx, "INSERT INTO stub_run VALUES (?, ?, ?) ON CONFLICT DO UPDATE SET size = size + excluded.size",
		r.revision, r.began.Unix(), size)
	return err
}

// dropStubs deletes the stubs of the compactions up to a revision.
func dropStubs(ctx context.Context, tx *sql.Tx, revision int64) error {
	var last sql.NullInt64
	err := tx.QueryRowContext(ctx, "SELECT max(revision) FROM stub_run WHERE revision <= ?", revision).Scan(&last)
	if err != nil || !last.Valid {
		return err
	}
	_, err = tx.ExecContext(ctx, "DELETE FROM stub WHERE compaction <= ?1; DELETE FROM stub_run WHERE revision <= ?1", last.Int64)
	return errors.Join(err, complete(ctx, tx, stubs, last.Int64))
}

// Named returns the revision from which on every write in a range is known, at least as a stub. key is the range's
// first key.
func (s *Store) Named(ctx context.Context, key []byte) (int64, error) {
	oldest, err := s.OldestOfRange(ctx, key)
	if err != nil {
		return oldest, err
	}
	several := hasSeveral(key)
	if !several && ResourceOfRange(key) != secrets {
		return oldest, nil // only Secrets leave stubs
	}
	content, err := s.Oldest(ctx, secrets)
	if err != nil {
		return 0, err
	}
	named, err := s.completeFrom(ctx, func(resource string) bool { return resource == stubs })
	if several {
		return max(oldest, min(content, named)), err
	}
	return min(content, named), err
}

// withheld passes the selected stubs to fn, of the compactions whose Secrets may be missing in the blocks.
// Errors: as Versions.
func (s *Store) withheld(ctx context.Context, q *Query, admit func(bytes int64) error, fn func(v Version) error) error {
	content, err := s.Oldest(ctx, secrets)
	if err != nil {
		return err
	}
	var after Version
	after.Key = append([]byte{}, q.Start()...) // nil would be NULL
	for more := true; more; {
		if admit != nil {
			if err := admit(pageBytes); err != nil {
				return err
			}
		}
		var page []Version
		more = false
		if err := s.read(ctx, func(db *sql.DB) (err error) {
			page, more, err = q.stubsAfter(ctx, db, &after, content)
			return err
		}); err != nil {
			return err
		}
		for _, v := range page {
			after.Key = bytes.Clone(v.Key)
			after.Revision = v.Revision
			if !q.covers(v.Key) || !q.Selects(&v) {
				continue
			}
			if err := fn(v); err != nil {
				return err
			}
		}
	}
	return nil
}

// stubsAfter returns the next page of the stubs in the range that the query may select, of the compactions up to a
// revision.
func (q *Query) stubsAfter(ctx context.Context, db *sql.DB, after *Version, through int64) (page []Version, more bool, err error) {
	query := `SELECT key, revision, next, created, version, time FROM stub
		WHERE (key, revision) > (?, ?) AND revision <= ? AND compaction > ? AND compaction <= ?`
	args := []any{after.Key, after.Revision, q.Until, q.Since, through}
	if end := q.end(); end != nil {
		query += " AND key < ?"
		args = append(args, end)
	}
	rows, err := db.QueryContext(ctx, query+" ORDER BY key, revision", args...)
	if err != nil {
		return nil, false, err
	}
	size := 0
	for size < pageBytes && rows.Next() {
		var v Version
		if err := rows.Scan(&v.Key, &v.Revision, &v.End, &v.CreateRevision, &v.Version, &v.Time); err != nil {
			return nil, false, errors.Join(err, rows.Close())
		}
		v.Tombstone = v.Version == 0
		v.Withheld = v.Version != 0
		page = append(page, v)
		size += stubSize(v.Key)
	}
	return page, size >= pageBytes, errors.Join(rows.Err(), rows.Close())
}
