// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"keelson.io/keelson/internal/timer"
	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// # The scrub
//
// A row that nobody reads may be corrupt for years. A scrub reads all rows, and compares their sum with the one that
// the transactions have kept (sum.go). It can't use one read transaction, because the -wal file would grow meanwhile.
// So the writer reads in slices, between its transactions. A change of a row that the scrub has passed, or will never
// come to, changes both sums alike. At the end, they differ only if a row on the disk is not what was written.
//
// Rows that are read in order say nothing of the keys in inner pages, by which a single row is found, nor of the list
// of free pages. SQLite checks those first. That needs one read transaction, so it does not rest.

// scrub is the state of a scrub. It is a part of the contentSum, so that a rollback sets it back.
type scrub struct {
	bases, rows unread
	total, keys uint64 // of the bases and rows that are not unread
}

// unread are the rows of a table with a number in (after, last].
type unread struct{ after, last int64 }

// follow adds the checksum of a row that is inserted, or the negative one of a row that is deleted.
func (s *scrub) follow(table string, cols []any, sum, keys uint64) {
	left := s.rows
	if table == tableBase {
		left = s.bases
	} else if table != tableStored {
		return // the other tables are small, and read at the end
	}
	if id, _ := cols[0].(int64); id <= left.after || id > left.last {
		s.total += sum
		s.keys += keys
	}
}

// Scrub checks all pages, reads all rows and bases, and computes each shared value. If all is sound, it adds the
// checksums that rows lack. It calls rest after each slice of sliceBytes or sliceTime. Calls must not overlap. Errors:
// ErrCorrupt if the file is corrupt or the disk has failed to read it, ErrDiskShort, ErrClosed, rest's, ctx's, and
// those of the database.
func (db *DB) Scrub(ctx context.Context, rest func(context.Context) error) error {
	if err := db.checkTree(ctx); err != nil {
		return checked(db.opts.Path, "scrub", err)
	}
	var missing []rowChecksum
	err := db.inSlices(ctx, rest, db.beginScrub)
	if err == nil {
		err = db.inSlices(ctx, rest, func() error { return db.scrubSlice(&missing) })
	}
	if err == nil && !db.HasChecksums() {
		err = db.inSlices(ctx, rest, func() error { return db.backfillSlice(&missing) })
	}
	return checked(db.opts.Path, "scrub", err)
}

// inSlices has the writer run slice as long as that returns errPageFull.
func (db *DB) inSlices(ctx context.Context, rest func(context.Context) error, slice func() error) error {
	for {
		if err := db.ask(ctx, &request{run: slice, aside: true}); !errors.Is(err, errPageFull) {
			return err
		}
		if err := rest(ctx); err != nil {
			return err
		}
	}
}

// checkTree has SQLite check all pages, on a new connection: that has no cache, and reads the schema again.
func (db *DB) checkTree(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() { cancel(db.awaitShortage(ctx)) }()
	// Close must wait for the connection, as for those of the pool.
	err := db.views.with(ctx, func(*sqlite.Conn) error {
		c, err := openConn(db.opts.Path, modeUse, readerPragmas(db.opts)...)
		if err != nil {
			return err
		}
		defer c.Close()
		if err := loadState(c, &State{Settings: map[string]Setting{}}); err != nil {
			return err
		}
		_, rows := c.Prepare(selectRow)
		_, bases := c.Prepare(selectBase)
		return cmp.Or(rows, bases, checkPages(ctx, c, quickCheck))
	})
	return cmp.Or(context.Cause(ctx), err)
}

// awaitShortage returns ErrDiskShort when a reader keeps a large -wal file on a disk that is short, or ctx's error.
func (db *DB) awaitShortage(ctx context.Context) error {
	for !db.Stats().WALKept || !db.opts.DiskShort() {
		if err := timer.Sleep(ctx, db.opts.Clock, putOff); err != nil {
			return err
		}
	}
	return ErrDiskShort
}

// beginScrub makes all rows unread.
func (db *DB) beginScrub() error {
	next, err := nextSeq(db.w)
	if err != nil {
		return err
	}
	all := unread{last: next - 1} // a base has the number of a row
	db.sum.scrub = scrub{bases: all, rows: all}
	return nil
}

// scrubSlice reads some rows, and appends the checksums that they lack. It returns errPageFull if more are left.
func (db *DB) scrubSlice(missing *[]rowChecksum) error {
	if err := db.w.Exec("PRAGMA shrink_memory"); err != nil { // the cache may be right where the file is not
		return err
	}
	s := &db.sum.scrub
	start := db.opts.Clock.Now()
	bytes := 0
	values := &reader{Conn: db.w} // without bases from an earlier time
	read := func(table string, left *unread, r *sqlite.Row) error {
		if table == tableStored {
			var row storedRow
			if err := values.check(r, &row); err != nil {
				return err
			}
			if _, err := values.whole(r, &row); err != nil {
				return err
			}
			if !row.hasChecksum {
				*missing = append(*missing, rowChecksum{row.Seq, row.checksum})
			}
		}
		cols := db.sum.columns(r)
		sum := db.sum.of(table, cols)
		s.total += sum
		s.keys += db.sum.keysOf(table, cols, sum)
		left.after = max(left.after, r.Int(0))
		bytes += sizeOf(cols)
		if bytes >= sliceBytes || db.opts.Clock.Since(start) >= sliceTime {
			return errPageFull
		}
		return nil
	}
	for _, t := range []struct {
		name, id string
		left     *unread
	}{{tableBase, "id", &s.bases}, {tableStored, "seq", &s.rows}} {
		query := fmt.Sprintf("SELECT * FROM %s WHERE %[2]s > ? AND %[2]s <= ? ORDER BY %[2]s", t.name, t.id)
		err := db.w.Each(query, func(r *sqlite.Row) error { return read(t.name, t.left, r) }, t.left.after, t.left.last)
		if err != nil {
			return err
		}
		t.left.after = t.left.last
	}
	return db.endScrub()
}

// endScrub reads the small tables, and compares the sums. If they are equal, the sum of the keys is known, too.
func (db *DB) endScrub() error {
	have := contentSum{total: db.sum.scrub.total, keys: db.sum.scrub.keys}
	if err := have.addTables(context.Background(), db.w, smallTables); err != nil || db.sum.unknown {
		return err
	}
	if err := have.compare(&db.sum); err != nil {
		return err
	}
	if !db.sum.checksummed {
		db.sum.keys = have.keys
	}
	return nil
}

// sizeOf returns about the bytes of a row's columns.
func sizeOf(cols []any) (bytes int) {
	for _, c := range cols {
		blob, _ := c.([]byte)
		bytes += 8 + len(blob)
	}
	return bytes
}
