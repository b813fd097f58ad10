// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// # The scrub
//
// A row that nobody reads may be damaged for years. A scrub reads all rows, and compares their sum with the one that
// the transactions have kept (sum.go). It can't use one read transaction, because the -wal file would grow meanwhile.
// So the writer reads in slices, between its transactions. A change of a row that the scrub has passed, or will never
// come to, changes both sums alike. At the end, they differ only if a row on the disk is not what was written.

// scrub is the state of a scrub. It is a part of the contentSum, so that a rollback sets it back.
type scrub struct {
	bases, rows unread
	total       uint64 // of the bases and rows that are not unread
}

// unread are the rows of a table with a number in (after, last].
type unread struct{ after, last int64 }

// follow adds the checksum of a row that is inserted, or the negative one of a row that is deleted.
func (s *scrub) follow(table string, cols []any, sum uint64) {
	left := s.rows
	if table == tableBase {
		left = s.bases
	} else if table != tableStored {
		return // the other tables are small, and read at the end
	}
	if id, _ := cols[0].(int64); id <= left.after || id > left.last {
		s.total += sum
	}
}

// Scrub reads all rows and bases, and computes each shared value. It calls rest after each slice of sliceBytes or
// sliceTime. Calls must not overlap. Errors: ErrCorrupt if the file is damaged or the disk has failed to read it,
// ErrClosed, rest's, ctx's, and those of the database.
func (db *DB) Scrub(ctx context.Context, rest func(context.Context) error) error {
	for run := db.beginScrub; ; run = db.scrubSlice {
		err := db.ask(ctx, &request{run: run, reads: true})
		if !errors.Is(err, errPageFull) {
			return checked(db.opts.Path, "scrub", err)
		}
		if err := rest(ctx); err != nil {
			return err
		}
	}
}

// beginScrub makes all rows unread, and reads the first slice.
func (db *DB) beginScrub() error {
	next, err := nextSeq(db.w)
	if err != nil {
		return err
	}
	all := unread{last: next - 1} // a base has the number of a row
	db.sum.scrub = scrub{bases: all, rows: all}
	return db.scrubSlice()
}

// scrubSlice reads some rows. It returns errPageFull if more are left.
func (db *DB) scrubSlice() error {
	s, start, bytes := &db.sum.scrub, db.opts.Clock.Now(), 0
	values := &reader{Conn: db.w} // without bases from an earlier time
	read := func(table string, left *unread, r *sqlite.Row) error {
		if table == tableStored {
			if _, err := values.rowOf(r); err != nil {
				return err
			}
		}
		cols := db.sum.columns(r)
		s.total += db.sum.of(table, cols)
		left.after, bytes = max(left.after, r.Int(0)), bytes+sizeOf(cols)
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

// endScrub reads the small tables, and compares the sums.
func (db *DB) endScrub() error {
	small := slices.DeleteFunc(slices.Clone(summed), func(table string) bool { return table == tableStored || table == tableBase })
	var have contentSum
	if err := have.addTables(context.Background(), db.w, small); err != nil || db.sum.unknown {
		return err
	}
	have.total += db.sum.scrub.total
	return have.compare(&db.sum)
}

// sizeOf returns about the bytes of a row's columns.
func sizeOf(cols []any) (bytes int) {
	for _, c := range cols {
		blob, _ := c.([]byte)
		bytes += 8 + len(blob)
	}
	return bytes
}
