// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"strings"

	"keelson.io/keelson/sqlstore/sqldb/delta"
	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// # When a base is freed
//
// No row counts the users of a base, because each write would then change one more page. The writer notes in memory
// which bases have lost a row, and TrimBases reads the pieces of the rows that these still have. It deletes the bases
// that no row uses, and overwrites the unused bytes of the others. Each byte of a base is then a byte of a value that
// the store still has. So nothing of a deleted value stays, and yet no row is written again when the value that its
// base was made from is gone. The first trim after a start looks at all bases, and learns which rows each one has.
//
// A reader finds the bases to change. The writer may have used them again meanwhile. So it reads the rows that came
// since, in the transaction that changes them.

// Bounds of one read transaction of TrimBases.
const (
	trimPageRows  = 1024
	trimPageBases = 32
)

const selectPieces = "SELECT seq, base, pieces FROM stored WHERE seq "

var selectManyPieces = selectPieces + "IN (?" + strings.Repeat(", ?", lookUpMany-1) + ")"

// baseUses says which of the rows up to a sequence number use each base. It takes 8 bytes for each of them.
type baseUses struct {
	seq  int64
	rows map[int64][]int64    // by base; with those that were deleted since its last trim
	byID map[int64]*delta.Use // the bases of the running trim
}

// trimState is what one trim leaves to the next. DB.mu guards it.
type trimState struct {
	uses  *baseUses      // nil before the first trim, during one, and after one that has failed
	bases map[int64]bool // that have lost a row since the last trim began
}

// noteUntrimmed hands the bases of the deleted rows to the next trim, after the commit. Holds mu.
func (db *DB) noteUntrimmed() {
	if db.trimState.bases == nil {
		db.trimState.bases = map[int64]bool{}
	}
	for _, id := range db.sum.untrimmed {
		db.trimState.bases[id] = true
	}
	db.sum.untrimmed = db.sum.untrimmed[:0]
	if db.sum.unknown {
		db.trimState.uses = nil
	}
}

// TrimBases removes from the bases what only deleted rows have used, and returns when that is committed. It calls rest
// between small pieces of work. Calls must not overlap. Errors: rest's, and those of Delete.
func (db *DB) TrimBases(ctx context.Context, rest func(context.Context) error) (err error) {
	db.mu.Lock()
	uses := db.trimState.uses
	ids := slices.Sorted(maps.Keys(db.trimState.bases))
	db.trimState = trimState{}
	db.mu.Unlock()
	if uses == nil {
		uses = &baseUses{rows: map[int64][]int64{}}
		if ids, err = db.allBases(ctx, rest); err != nil {
			return err
		}
	}
	if len(ids) > 0 {
		if err := db.trim(ctx, uses, ids, rest); err != nil {
			return err
		}
	}
	uses.byID = nil
	db.mu.Lock()
	defer db.mu.Unlock()
	db.trimState.uses = uses
	return nil
}

// allBases returns the ids of all bases, in their order.
func (db *DB) allBases(ctx context.Context, rest func(context.Context) error) (ids []int64, err error) {
	var last int64
	for {
		before := last
		err = db.searchAndRest(ctx, rest, func(c *sqlite.Conn) error {
			return c.Each("SELECT id FROM base WHERE id > ? ORDER BY id LIMIT ?", func(r *sqlite.Row) error {
				last = r.Int(0)
				ids = append(ids, last)
				return nil
			}, last, int64(trimPageRows))
		})
		if err != nil || last <= before {
			return ids, err
		}
	}
}

// searchAndRest runs one read transaction of a trim. fn may be called again after a fault of the disk.
func (db *DB) searchAndRest(ctx context.Context, rest func(context.Context) error, fn func(c *sqlite.Conn) error) error {
	return errors.Join(db.search(ctx, fn), ctx.Err(), rest(ctx))
}

// trim trims the bases with some ids.
func (db *DB) trim(ctx context.Context, uses *baseUses, ids []int64, rest func(context.Context) error) error {
	for seqs := range slices.Chunk(uses.begin(ids), trimPageRows) {
		if err := db.searchAndRest(ctx, rest, func(c *sqlite.Conn) error { return uses.lookUp(c, seqs) }); err != nil {
			return err
		}
	}
	if err := db.readUses(ctx, uses, rest); err != nil {
		return err
	}
	var stale []int64
	for page := range slices.Chunk(ids, trimPageBases) {
		err := db.searchAndRest(ctx, rest, func(c *sqlite.Conn) (err error) {
			stale, err = uses.appendStale(stale, c, page)
			return err
		})
		if err != nil {
			return err
		}
	}
	if len(stale) == 0 {
		return nil
	}
	// Few rows should be left for the writer, because new rows wait while it reads.
	if err := db.readUses(ctx, uses, func(context.Context) error { return nil }); err != nil {
		return err
	}
	return db.remove(ctx, &deletion{seqs: stale, uses: uses})
}

// begin begins a trim of some bases. It forgets their rows, and returns them in their order.
func (u *baseUses) begin(ids []int64) (seqs []int64) {
	u.byID = make(map[int64]*delta.Use, len(ids))
	for _, id := range ids {
		u.byID[id] = new(delta.Use)
		seqs = append(seqs, u.rows[id]...)
		delete(u.rows, id)
	}
	slices.Sort(seqs)
	return slices.Compact(seqs)
}

// add adds a row of selectPieces.
func (u *baseUses) add(r *sqlite.Row) error {
	if r.Null(1) {
		return nil
	}
	id := r.Int(1)
	u.rows[id] = append(u.rows[id], r.Int(0))
	if use := u.byID[id]; use != nil {
		use.Add(r.TextBytes(2))
	}
	return nil
}

// lookUp adds those of some rows that are still there.
func (u *baseUses) lookUp(c *sqlite.Conn, seqs []int64) error {
	args := make([]any, lookUpMany)
	for group := range slices.Chunk(seqs, lookUpMany) {
		for i := range args {
			args[i] = group[min(i, len(group)-1)]
		}
		if err := c.Each(selectManyPieces, u.add, args...); err != nil {
			return err
		}
	}
	return nil
}

// readUses adds the new rows that are committed at its beginning.
func (db *DB) readUses(ctx context.Context, uses *baseUses, rest func(context.Context) error) error {
	end := db.Stats().CommittedSeq
	for more := true; more && uses.seq < end; {
		err := db.searchAndRest(ctx, rest, func(c *sqlite.Conn) (err error) {
			more, err = uses.read(c, trimPageRows)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// read adds up to limit new rows, and says whether there may be more.
func (u *baseUses) read(c *sqlite.Conn, limit int64) (more bool, err error) {
	err = c.Each(selectPieces+"> ? ORDER BY seq LIMIT ?", func(r *sqlite.Row) error {
		u.seq = r.Int(0)
		limit--
		return u.add(r)
	}, u.seq, limit)
	return limit == 0, err
}

// appendStale appends those of some bases that have unused bytes.
func (u *baseUses) appendStale(stale []int64, c *sqlite.Conn, ids []int64) ([]int64, error) {
	for _, id := range ids {
		if len(u.rows[id]) == 0 {
			stale = append(stale, id)
			continue
		}
		err := c.Each(selectBase, func(r *sqlite.Row) error {
			if !u.byID[id].Needs(r.Bytes(0)) {
				stale = append(stale, id)
			}
			return nil
		}, id)
		if err != nil {
			return stale, err
		}
	}
	return stale, nil
}

// trimBase deletes a base, or overwrites its unused bytes, within the open transaction.
func (db *DB) trimBase(id int64, uses *baseUses) error {
	if _, err := uses.read(db.w, math.MaxInt64); err != nil {
		return err
	}
	db.sharer.bases.drop(id) // or new rows would use the bytes that are gone
	if len(uses.rows[id]) == 0 {
		return db.w.Exec("DELETE FROM base WHERE id = ?", id)
	}
	base, err := readBase(db.w, id, nil)
	if err != nil || uses.byID[id].Needs(base) {
		return err
	}
	uses.byID[id].Erase(base)
	return db.w.Exec("UPDATE base SET bytes = ? WHERE id = ?", base, id)
}
