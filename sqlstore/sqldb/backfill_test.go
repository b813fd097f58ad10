// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"testing"

	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// withoutChecksums returns a database as an older release has written it, and a text that one whole value has.
func withoutChecksums(t *testing.T, o *objects) (*DB, []byte) {
	options := testOptions(t)
	db := open(t, options)
	var text []byte
	for range 6 { // so that there are several slices
		o.write(t, db, 20)
		r := o.row()
		r.Key = []byte("/registry/secrets/a/b")
		r.Value = noise(o.rng, sliceBytes/2)
		r.Tombstone = false
		o.rows[r.Seq] = r
		text = r.Value[:16]
		writeRows(t, db, []Row{r})
	}
	must(t, db.do(t.Context(), func() error {
		return db.transact(func() error {
			db.sum.checksummed = false
			return db.w.Script(`UPDATE stored SET checksum = NULL WHERE base IS NULL;
				UPDATE stored SET value = substr(value, 1, length(value) - 4) WHERE base IS NOT NULL`)
		})
	}))
	must(t, db.Close(t.Context()))
	return open(t, options), text
}

// lackingChecksums counts the rows that have no checksum.
func lackingChecksums(t *testing.T, db *DB) (rows int) {
	must(t, db.readers.lend(t.Context(), func(c *reader) error {
		return c.Each(selectWrites, func(row *sqlite.Row) error {
			var r storedRow
			err := c.check(row, &r)
			if !r.hasChecksum {
				rows++
			}
			return err
		})
	}))
	return rows
}

// flipText flips a bit of a text in the file of an open database.
func flipText(t *testing.T, db *DB, text []byte) {
	_, err := db.Persist(t.Context())
	must(t, err)
	content, err := io.ReadAll(io.NewSectionReader(db.file, 0, db.Stats().TotalBytes))
	must(t, err)
	_, err = db.file.WriteAt([]byte{text[0] ^ 1}, int64(bytes.Index(content, text)))
	must(t, err)
}

func TestBackfillBesideChanges(t *testing.T) {
	o := newObjects(1)
	db, _ := withoutChecksums(t, o)
	if n := lackingChecksums(t, db); n != len(o.rows) || db.HasChecksums() {
		t.Fatalf("only %d of %d rows lack a checksum", n, len(o.rows))
	}
	must(t, db.Scrub(t.Context(), func(ctx context.Context) error {
		o.write(t, db, 5)
		o.delete(t, db, 3)
		return db.TrimBases(ctx, noRest)
	}))
	must(t, db.Close(t.Context()))
	db = open(t, db.opts)
	if n := lackingChecksums(t, db); n > 0 || !db.HasChecksums() {
		t.Errorf("%d rows lack a checksum", n)
	}
	must(t, db.Load(t.Context(), func([]RowMeta) error { return nil }))
	must(t, db.Scrub(t.Context(), noRest))
	for how, each := range readers(t, db, o.seqs()) {
		o.want(t, how, each)
	}
}

func TestBackfillApprovesNoCorruptRow(t *testing.T) {
	t.Run("before the scrub", func(t *testing.T) {
		o := newObjects(2)
		db, text := withoutChecksums(t, o)
		flipText(t, db, text)
		if err := db.Scrub(t.Context(), noRest); !errors.Is(err, ErrCorrupt) || lackingChecksums(t, db) != len(o.rows) {
			t.Errorf("the scrub has added checksums, or found nothing: %v", err)
		}
	})
	t.Run("after its sum", func(t *testing.T) {
		o := newObjects(3)
		db, text := withoutChecksums(t, o)
		flipped := false
		must(t, db.Scrub(t.Context(), func(context.Context) error {
			if !flipped && lackingChecksums(t, db) < len(o.rows) {
				flipText(t, db, text)
				flipped = true
			}
			return nil
		}))
		if err := db.Scan(t.Context(), 1, func(Row) error { return nil }); !errors.Is(err, ErrCorrupt) {
			t.Errorf("a read of the row: %v", err)
		}
	})
}

// TestDeletionInCorruptTree changes the first key of an inner page, so that a search for a row ends in the wrong leaf.
func TestDeletionInCorruptTree(t *testing.T) {
	for _, shift := range []int64{-3, 3} {
		db := open(t, testOptions(t))
		for seq := int64(1); seq <= 40; seq++ {
			writeRows(t, db, []Row{{Seq: seq, Revision: seq, Version: 1, Key: []byte("k"), Value: make([]byte, 1000)}})
		}
		root := count(t, db, "SELECT rootpage FROM sqlite_schema WHERE name = 'stored'")
		err := db.ask(t.Context(), &request{aside: true, run: func() error {
			return db.transact(func() error {
				page, err := (&eraser{c: db.w}).read(uint32(root), nil)
				if err != nil {
					return err
				}
				key := &page[binary.BigEndian.Uint16(page[12:])+4]
				hidden := int64(*key) + max(shift, 0)
				*key += byte(shift)
				return errors.Join(db.w.Exec("UPDATE sqlite_dbpage SET data = ? WHERE pgno = ?", page, root), db.deleteRun(hidden, hidden))
			})
		}})
		want := int64(39)
		if IsDamage(err) {
			want = 40
		}
		if left := count(t, db, "SELECT count(*) FROM stored"); left != want {
			t.Errorf("shift %d: the deletion of one row of 40 leaves %d: %v", shift, left, err)
		}
	}
}
