// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"context"
	"errors"
	"math"

	"keelson.io/keelson/sqlstore/sqldb/internal/delta"
	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// # When a base is freed
//
// No row counts the users of a base, because each write would then change one more page. TrimBases reads the pieces of
// all rows instead. It deletes the bases that no row uses, and overwrites the unused bytes of the others. Each byte of
// a base is then a byte of a value that the store still has. So nothing of a deleted value stays, and yet no row is
// written again when the value that its base was made from is gone.
//
// A reader finds the bases to change. The writer may have used them again meanwhile. So it reads the rows that came
// since, in the transaction that changes them.

// Bounds of one read transaction of TrimBases.
const (
	trimPageRows  = 2048
	trimPageBases = 128
)

// baseUses says which bytes of the bases the rows up to a sequence number use.
type baseUses struct {
	seq  int64
	byID map[int64]*delta.Use
}

// TrimBases removes from the bases what only deleted rows have used, and returns when that is committed. It calls rest
// between small pieces of work. Errors: rest's, and those of Delete.
func (db *DB) TrimBases(ctx context.Context, rest func(context.Context) error) error {
	var newest int64
	err := db.search(ctx, func(c *sqlite.Conn) (err error) {
		newest, err = c.Int("SELECT coalesce(max(id), 0) FROM base")
		return err
	})
	if err != nil || newest == 0 {
		return err
	}
	uses := &baseUses{byID: map[int64]*delta.Use{}}
	if err := db.readUses(ctx, uses, rest); err != nil {
		return err
	}
	var ids []int64
	for id := int64(0); id < newest; {
		err := db.search(ctx, func(c *sqlite.Conn) (err error) {
			ids, id, err = uses.appendStale(ids, c, id, newest)
			return err
		})
		if err = errors.Join(err, rest(ctx)); err != nil {
			return err
		}
	}
	if len(ids) == 0 {
		return nil
	}
	// Few rows should be left for the writer, because new rows wait while it reads.
	if err := db.readUses(ctx, uses, func(ctx context.Context) error { return ctx.Err() }); err != nil {
		return err
	}
	return db.remove(ctx, &deletion{seqs: ids, uses: uses})
}

// readUses adds the rows that are committed at its beginning.
func (db *DB) readUses(ctx context.Context, uses *baseUses, rest func(context.Context) error) error {
	for end, more := db.Stats().CommittedSeq, true; more && uses.seq < end; {
		err := db.search(ctx, func(c *sqlite.Conn) (err error) {
			more, err = uses.read(c, trimPageRows)
			return err
		})
		if err = errors.Join(err, rest(ctx)); err != nil {
			return err
		}
	}
	return nil
}

// read adds up to limit further rows, and says whether there may be more.
func (u *baseUses) read(c *sqlite.Conn, limit int64) (more bool, err error) {
	err = c.Each("SELECT seq, base, pieces FROM stored WHERE seq > ? ORDER BY seq LIMIT ?", func(r *sqlite.Row) error {
		if !r.Null(1) {
			use := u.byID[r.Int(1)]
			if use == nil {
				use = new(delta.Use)
				u.byID[r.Int(1)] = use
			}
			use.Add(r.TextBytes(2))
		}
		u.seq = r.Int(0)
		limit--
		return nil
	}, u.seq, limit)
	return limit == 0, err
}

// appendStale looks at a page of the bases in (after, last], and appends those that have unused bytes. It returns the
// id up to which it has looked.
func (u *baseUses) appendStale(ids []int64, c *sqlite.Conn, after, last int64) ([]int64, int64, error) {
	seen := 0
	err := c.Each("SELECT id, bytes FROM base WHERE id > ? AND id <= ? ORDER BY id LIMIT ?", func(r *sqlite.Row) error {
		after, seen = r.Int(0), seen+1
		if use := u.byID[after]; use == nil || !use.Needs(r.Bytes(1)) {
			ids = append(ids, after)
		}
		return nil
	}, after, last, int64(trimPageBases))
	if err == nil && seen < trimPageBases {
		after = last
	}
	return ids, after, err
}

// trimBase deletes a base, or overwrites its unused bytes, within the open transaction.
func (db *DB) trimBase(id int64, uses *baseUses) error {
	if _, err := uses.read(db.w, math.MaxInt64); err != nil {
		return err
	}
	db.sharer.bases.drop(id) // or new rows would use the bytes that are gone
	use := uses.byID[id]
	if use == nil {
		return db.w.Exec("DELETE FROM base WHERE id = ?", id)
	}
	base, err := readBase(db.w, id)
	if err != nil || use.Needs(base) {
		return err
	}
	use.Erase(base)
	return db.w.Exec("UPDATE base SET bytes = ? WHERE id = ?", base, id)
}
