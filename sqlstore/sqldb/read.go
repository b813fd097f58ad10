// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"context"
	"errors"
	"slices"
	"strings"
	"unsafe"

	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// Bounds of one read transaction of Scan. A long transaction would keep the -wal file from being reset.
const (
	scanPageRows  = 256
	scanPageBytes = 1 << 20
)

// errPageFull ends a query whose page has reached its bounds.
var errPageFull = errors.New("page is full")

// lookUps is the number of rows that one statement looks up: the fixed cost of a statement is that of several rows.
// readBatch bounds one read transaction.
const (
	lookUpMany = 64
	lookUpSome = 8
	readBatch  = 1024
)

var (
	selectRow  = "SELECT " + rowsFrom + " WHERE seq IN (?)"
	selectSome = "SELECT " + rowsFrom + " WHERE seq IN (?" + strings.Repeat(", ?", lookUpSome-1) + ")"
	selectMany = "SELECT " + rowsFrom + " WHERE seq IN (?" + strings.Repeat(", ?", lookUpMany-1) + ")"
)

// Read looks up rows by their sequence numbers, which must ascend, and passes row seqs[i] to fn(i, row), in order. A
// row that is not in the database is skipped: it was compacted or is not committed yet. The bytes of a row are valid
// until fn returns. fn must not call methods of the DB. An error of fn ends the reading and is returned.
func (db *DB) Read(ctx context.Context, seqs []int64, fn func(i int, r Row) error) error {
	if !slices.IsSorted(seqs) {
		return errors.New("sqldb: read: sequence numbers do not ascend")
	}
	for next := 0; next < len(seqs); {
		if err := ctx.Err(); err != nil {
			return err
		}
		var err error
		if next, err = db.readPart(ctx, seqs, next, fn); err != nil {
			return checked(db.opts.Path, "read", err)
		}
	}
	return nil
}

// readPart is one transaction of Read, which begins at seqs[next]. It returns where the next one begins.
//
// Lists queue up before the pool, and hold a connection only for scanPageBytes. So the read of a single row waits for
// one such part, however many lists there are.
func (db *DB) readPart(ctx context.Context, seqs []int64, next int, fn func(i int, r Row) error) (int, error) {
	if len(seqs) > 1 {
		select {
		case db.lists <- struct{}{}:
			defer func() { <-db.lists }()
		case <-ctx.Done():
			return next, ctx.Err()
		}
	}
	end := min(next+readBatch, len(seqs))
	bytes := 0
	err := db.readers.repeatedly(ctx, func(c *reader) error {
		from := next // after the last row passed to fn
		return c.Snapshot(func() error {
			return lookUp(c, seqs[from:end], func(i int, r Row) error {
				next = from + i + 1
				bytes += len(r.Key) + len(r.Value)
				if err := fn(from+i, r); err != nil || bytes < scanPageBytes {
					return err
				}
				return errPageFull
			})
		})
	})
	if errors.Is(err, errPageFull) {
		return next, nil
	}
	return end, err
}

// lookUp reads rows in groups of the size that one statement takes.
func lookUp(c *reader, seqs []int64, fn func(i int, r Row) error) error {
	args := make([]any, 0, lookUpMany)
	for start := 0; start < len(seqs); {
		query, size := selectMany, lookUpMany
		switch rest := len(seqs) - start; {
		case rest == 1:
			query, size = selectRow, 1
		case rest <= 2*lookUpSome:
			query, size = selectSome, lookUpSome
		}
		args = args[:0]
		for i := range size {
			// The last number is repeated to fill an incomplete group.
			args = append(args, seqs[min(start+i, len(seqs)-1)])
		}
		i, end := start, min(start+size, len(seqs))
		err := c.Each(query, func(row *sqlite.Row) error {
			r, err := c.rowOf(row)
			if err != nil {
				return err
			}
			for ; i < end && seqs[i] <= r.Seq; i++ {
				if seqs[i] < r.Seq {
					continue // not in the database
				}
				if err := fn(i, r); err != nil {
					return err
				}
			}
			return nil
		}, args...)
		if err != nil {
			return err
		}
		start = end
	}
	return nil
}

// Scan passes the committed rows from sequence number from on to fn, in order. It reads page by page and holds no
// transaction while fn runs. fn may keep the rows. An error of fn ends the scan and is returned.
func (db *DB) Scan(ctx context.Context, from int64, fn func(r Row) error) error {
	page := make([]Row, 0, scanPageRows)
	for {
		if err := ctx.Err(); err != nil {
			return err
		}
		err := db.readers.repeatedly(ctx, func(c *reader) (err error) {
			page, err = readPage(c, from, page[:0])
			return err
		})
		if err != nil {
			return checked(db.opts.Path, "scan", err)
		}
		if len(page) == 0 {
			return nil
		}
		for _, r := range page {
			if err := fn(r); err != nil {
				return err
			}
		}
		from = page[len(page)-1].Seq + 1
	}
}

// readPage appends the next rows from sequence number from on, as many as the
// bounds of a page allow.
func readPage(c *reader, from int64, page []Row) ([]Row, error) {
	size := 0
	err := c.Each("SELECT "+rowsFrom+" WHERE seq >= ? ORDER BY seq", func(row *sqlite.Row) error {
		r, err := c.rowOf(row)
		if err != nil {
			return err
		}
		if err := follows(&r, from); err != nil {
			return err
		}
		from = r.Seq + 1
		page = append(page, r.Clone())
		size += len(r.Key) + len(r.Value)
		if len(page) >= scanPageRows || size >= scanPageBytes {
			return errPageFull
		}
		return nil
	}, from)
	if errors.Is(err, errPageFull) {
		err = nil
	}
	return page, err
}

// SeqOfRevision returns the first sequence number whose revision is at least rev, or NextSeq if there is no such row.
// Like Scan it reads committed rows.
func (db *DB) SeqOfRevision(ctx context.Context, rev int64) (seq int64, err error) {
	err = db.search(ctx, func(c *sqlite.Conn) (err error) {
		seq, err = firstSeq(c, "revision", rev, 0)
		return err
	})
	return seq, err
}

// RevisionAt returns the newest revision that was written by a time, in milliseconds since 1970, or 0 if there is no
// such row, or if its time is unknown. If the clocks of the members differ, the answer is as exact as they are. It
// includes everything enqueued before the call. Errors: ErrBehind, ctx's, and those of the database.
func (db *DB) RevisionAt(ctx context.Context, time int64) (rev int64, err error) {
	if err := db.FlushToRead(ctx); err != nil {
		return 0, err
	}
	err = db.search(ctx, func(c *sqlite.Conn) error {
		after, err := seqAfter(c, time)
		if err != nil {
			return err
		}
		const last = "(SELECT max(seq) FROM stored WHERE seq < ?)"
		rev, err = c.Int("SELECT coalesce(max(revision), 0) FROM stored WHERE time <> 0 AND seq = "+last, after)
		return err
	})
	return rev, err
}

// nearRows selects the rows from a sequence number on that a search reads one by one, at most.
const nearRows = "(SELECT revision, time FROM stored WHERE seq >= ?1 ORDER BY seq LIMIT 1000)"

// RevisionAfter returns a revision that was proposed soon after a time, or 0 if it finds none. Writes that an etcd
// proposed do not count, since they may be older than their times. Errors: as RevisionAt.
func (db *DB) RevisionAfter(ctx context.Context, time int64) (rev int64, err error) {
	if err := db.FlushToRead(ctx); err != nil {
		return 0, err
	}
	err = db.search(ctx, func(c *sqlite.Conn) error {
		after, err := seqAfter(c, time)
		if err != nil {
			return err
		}
		rev, err = c.Int("SELECT coalesce((SELECT revision FROM "+nearRows+" WHERE time > ?2 LIMIT 1), 0)", after, time)
		return err
	})
	return rev, err
}

// seqAfter returns the first sequence number whose time is after a time. Rows without a time count as earlier.
func seqAfter(c *sqlite.Conn, time int64) (int64, error) {
	first, err := firstSeq(c, timeColumn, 1, 0)
	if err != nil {
		return 0, err
	}
	// After a reboot, a machine without a battery for its clock may write rows with times before that of the first
	// row. The search passes over these rows.
	earliest, err := c.Int("SELECT coalesce(max(abs(time)), 0) FROM stored WHERE seq = ?", first)
	if err != nil {
		return 0, err
	}
	if earliest > time { // time is before the first write, or the clock was ahead at that write
		earliest = 0
	}
	return firstSeq(c, timeColumn, time+1, earliest-1)
}

const timeColumn = "coalesce(abs(time), 0)"

// TimeOf returns the first known time of a write at or after a revision, in milliseconds since 1970. It is 0 if there
// is none. It includes everything enqueued before the call. Errors: as RevisionAt.
func (db *DB) TimeOf(ctx context.Context, rev int64) (time int64, err error) {
	if err := db.FlushToRead(ctx); err != nil {
		return 0, err
	}
	err = db.search(ctx, func(c *sqlite.Conn) error {
		seq, err := firstSeq(c, "revision", rev, 0)
		if err != nil {
			return err
		}
		timed, err := firstSeq(c, timeColumn, 1, 0) // the rows from a migration have no times
		if err != nil {
			return err
		}
		time, err = c.Int("SELECT coalesce((SELECT abs(time) FROM "+nearRows+" WHERE time <> 0 LIMIT 1), 0)", max(seq, timed))
		return err
	})
	return time, err
}

// search runs fn in a read transaction.
func (db *DB) search(ctx context.Context, fn func(c *sqlite.Conn) error) error {
	err := db.readers.repeatedly(ctx, func(c *reader) error {
		return c.Snapshot(func() error { return fn(c.Conn) })
	})
	return checked(db.opts.Path, "search", err)
}

// firstSeq returns the first sequence number at which a column is at least want, or NextSeq if there is no such row. It
// is a binary search over the primary key, since the column grows with it. Compaction leaves gaps, so each step reads
// the first row at or after the middle. It passes over rows where the column is between 1 and wrong.
func firstSeq(c *sqlite.Conn, column string, want, wrong int64) (int64, error) {
	next, err := nextSeq(c)
	if err != nil {
		return 0, err
	}
	query := "SELECT seq, " + column + " FROM stored WHERE seq >= ? AND " + column + " NOT BETWEEN 1 AND ? ORDER BY seq LIMIT 1"
	lo, hi := int64(1), next // the answer is in [lo, hi]
	for lo < hi {
		mid := lo + (hi-lo)/2
		found, has := next, int64(0)
		err := c.Each(query, func(r *sqlite.Row) error {
			found, has = r.Int(0), r.Int(1)
			return nil
		}, mid, wrong)
		switch {
		case err != nil:
			return 0, err
		case found < mid:
			return 0, follows(&Row{Seq: found}, mid)
		case found < hi && has < want:
			lo = found + 1
		default:
			hi = mid
		}
	}
	// lo may be in a gap, or the search may have ended between two rows.
	err = c.Each("SELECT seq FROM stored WHERE seq >= ? ORDER BY seq LIMIT 1", func(r *sqlite.Row) error {
		lo = r.Int(0)
		return nil
	}, lo)
	return lo, err
}

// nextSeq returns 1 above the highest sequence number that the database ever held.
func nextSeq(c *sqlite.Conn) (int64, error) {
	stored, err := c.Int("SELECT coalesce((SELECT value FROM setting WHERE name = ?), 1)", SettingNextSeq)
	if err != nil {
		return 0, err
	}
	// The table in older files, and a view that SQLite sees through in newer ones.
	highest, err := c.Int("SELECT coalesce(max(seq), 0) FROM history")
	return max(stored, highest+1), err
}

// stringOf returns a string that shares the memory of b. b must not change.
func stringOf(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
