// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	"keelson.io/keelson/sqlstore/sqldb/delta"
	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// staleBases counts the bases with a byte that no row uses, by a look at all rows.
func staleBases(t *testing.T, db *DB) (stale int) {
	t.Helper()
	must(t, db.search(t.Context(), func(c *sqlite.Conn) error {
		return c.Each("SELECT id, bytes FROM base", func(base *sqlite.Row) error {
			use := new(delta.Use)
			rows := 0
			err := c.Each("SELECT pieces FROM stored WHERE base = ?", func(r *sqlite.Row) error {
				use.Add(r.TextBytes(0))
				rows++
				return nil
			}, base.Int(0))
			if rows == 0 || !use.Needs(base.Bytes(1)) {
				stale++
			}
			return err
		})
	}))
	return stale
}

// TestTrimRemembers checks that trims which look at few bases miss none: also after a trim that has failed, and after
// a restart between a deletion and its trim.
func TestTrimRemembers(t *testing.T) {
	options := testOptions(t)
	o := newObjects(13)
	db := open(t, options)
	found := 0
	for round := range 40 {
		o.write(t, db, o.rng.IntN(20)+1)
		o.delete(t, db, o.rng.IntN(40))
		switch o.rng.IntN(8) {
		case 0:
			must(t, db.Close(t.Context()))
			db = open(t, options)
		case 1:
			_ = db.TrimBases(t.Context(), func(context.Context) error { return context.Canceled })
		}
		found += staleBases(t, db)
		must(t, db.TrimBases(t.Context(), noRest))
		if n := staleBases(t, db); n > 0 {
			t.Fatalf("round %d: %d bases have bytes that no row uses", round, n)
		}
		o.want(t, fmt.Sprint("round ", round), func(fn func(Row) error) error { return db.Scan(t.Context(), 1, fn) })
	}
	if found < 10 {
		t.Errorf("only %d bases had to be trimmed", found)
	}
	must(t, db.TrimBases(t.Context(), func(context.Context) error {
		t.Error("a trim reads, although no row was deleted")
		return nil
	}))
}

// TestTrimInSmallTransactions trims large bases. The -wal file must stay small, because the disk may be nearly full.
func TestTrimInSmallTransactions(t *testing.T) {
	options := testOptions(t)
	rng := rand.New(rand.NewPCG(1, 8))
	options.CheckpointBytes = sliceBytes
	largest := int64(0)
	options.afterStep = func(step) {
		size, _ := fileSize(options.Path + "-wal")
		largest = max(largest, size)
	}
	db := open(t, options)
	next := int64(1)
	var old []int64
	for key := range 24 {
		value := bytes.ReplaceAll(noise(rng, 600_000), []byte{delta.Erased}, []byte{0})
		for version := range 3 {
			value = bytes.Clone(value)
			for at := 0; at < len(value); at += 4000 {
				copy(value[at:], noise(rng, 8))
			}
			writeRows(t, db, []Row{{Seq: next, Revision: next + 1, Version: 1, Key: fmt.Appendf(nil, "/registry/configmaps/a/r%d-data", key), Value: value}})
			if version < 2 {
				old = append(old, next)
			}
			next++
		}
	}
	must(t, db.Delete(t.Context(), old))
	if n := staleBases(t, db); n < 20 {
		t.Fatalf("only %d bases have to be trimmed", n)
	}
	must(t, db.TrimBases(t.Context(), noRest))
	must(t, db.Close(t.Context()))
	if largest > 5*sliceBytes {
		t.Errorf("the -wal file has grown to %d bytes", largest)
	}
}
