// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"testing"

	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// TestScrubBesideChanges writes, deletes, trims and fails between the slices of scrubs. None may report corruption.
func TestScrubBesideChanges(t *testing.T) {
	for seed := range uint64(3) {
		db := open(t, testOptions(t))
		o := newObjects(seed)
		whole := func() { // so that a scrub has several slices
			r := o.row()
			r.Key = []byte("/registry/secrets/a/b")
			r.Value = noise(o.rng, sliceBytes/2)
			r.Tombstone = false
			o.rows[r.Seq] = r
			writeRows(t, db, []Row{r})
		}
		slices := 0
		for range 3 {
			for range 8 {
				o.write(t, db, 10)
				whole()
			}
			must(t, db.Scrub(t.Context(), func(ctx context.Context) error {
				slices++
				o.write(t, db, 10)
				o.delete(t, db, o.rng.IntN(30))
				must(t, db.Write(&Batch{Leases: []LeaseChange{{Op: Put, Lease: Lease{ID: o.rng.Int64N(3), TTL: o.next}}}}))
				must(t, db.do(ctx, func() error {
					_ = db.transact(func() error { return errors.Join(db.w.Exec("DELETE FROM stored"), os.ErrInvalid) })
					return nil
				}))
				return db.TrimBases(ctx, noRest)
			}))
		}
		if slices < 6 {
			t.Errorf("seed %d: the scrubs had only %d slices", seed, slices)
		}
	}
}

// TestScrubFindsFlippedBit flips one bit of the file at a time, in each kind of row.
func TestScrubFindsFlippedBit(t *testing.T) {
	options := testOptions(t)
	o := newObjects(5)
	db := open(t, options)
	rng := rand.New(rand.NewPCG(1, 7))
	o.write(t, db, 60)
	small := noise(rng, 100)
	large := noise(rng, 100_000)
	member := []byte(`{"name":"the only member"}`)
	writeRows(t, db, []Row{
		{Seq: o.next, Revision: o.next + 1, Version: 1, Key: []byte("a key that nobody reads"), Value: small},
		{Seq: o.next + 1, Revision: o.next + 2, Version: 1, Key: []byte("/registry/secrets/a/b"), Value: large},
	})
	must(t, db.Write(&Batch{Members: []MemberChange{{Member: Member{ID: 1, JSON: member}}}}))
	var base []byte
	must(t, db.search(t.Context(), func(c *sqlite.Conn) (err error) {
		id, err := c.Int("SELECT min(id) FROM base")
		if err == nil {
			base, err = readBase(c, id, nil)
		}
		return err
	}))
	places := map[string][]byte{
		"a key": []byte("nobody reads"), "a small value": small, "a large value": large[60_000:60_016], "a member": member,
		"a base":       base[100:116],
		"a difference": o.tokens[count(t, db, "SELECT max(seq) FROM stored WHERE length(value) >= 16 AND base <> seq")],
	}
	must(t, db.Close(t.Context()))
	clean, err := os.ReadFile(options.Path)
	must(t, err)
	for name, text := range places {
		if !bytes.Contains(clean, text) {
			t.Fatalf("the file lacks %s", name)
		}
		flipped := bytes.Clone(text)
		flipped[len(flipped)/2] ^= 4
		must(t, os.WriteFile(options.Path, bytes.ReplaceAll(clean, text, flipped), 0o600))
		db = open(t, options)
		if err := db.Scrub(t.Context(), noRest); !errors.Is(err, ErrCorrupt) {
			t.Errorf("a bit in %s: %v", name, err)
		}
		must(t, db.Close(t.Context()))
	}
}
