// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"context"

	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// View is one consistent state of the database.
type View struct {
	c    *sqlite.Conn
	path string
}

// viewConns bounds the concurrent calls of View. Members that start ask others for hashes, which are long reads.
const viewConns = 2

// View runs fn on one read transaction, which sees everything enqueued before the call. While fn runs, the -wal file
// can't be emptied and grows. fn may take long: Read and Scan have other connections. Calls beyond viewConns wait.
// Errors: ErrBehind, fn's, ctx's, and those of the database.
func (db *DB) View(ctx context.Context, fn func(v *View) error) error {
	if err := db.FlushToRead(ctx); err != nil {
		return err
	}
	return db.views.with(ctx, func(c *sqlite.Conn) error {
		return c.Snapshot(func() error {
			// SQLite takes its snapshot at the first read, not at BEGIN.
			if _, err := c.Int("SELECT count(*) FROM setting"); err != nil {
				return checked(db.opts.Path, "begin to read", err)
			}
			return fn(&View{c: c, path: db.opts.Path})
		})
	})
}

// Scan passes the rows of the view to fn, in order of Seq, one at a time. The bytes of a row are valid until fn
// returns. An error of fn ends the scan and is returned.
func (v *View) Scan(ctx context.Context, fn func(r Row) error) error {
	l, err := layoutOf(v.c)
	if err != nil {
		return checked(v.path, "scan", err)
	}
	rows := newReader(v.c)
	var keys uint64
	var next int64
	err = v.c.Each("SELECT "+l.rows+" ORDER BY seq", func(row *sqlite.Row) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		r, err := rows.rowOf(row)
		if err != nil {
			return err
		}
		if err := follows(&r, next); err != nil {
			return err
		}
		meta := r.meta(len(r.Value))
		keys, next = keys+uint64(rows.sums.ofMeta(&meta)), r.Seq+1
		return fn(r)
	})
	if err == nil {
		err = checkKeys(ctx, v.c, keys) // a corrupt tree may hide rows
	}
	return checked(v.path, "scan", err)
}
