// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// testOptions returns options for a database in a new directory.
func testOptions(tb testing.TB) Options {
	return Options{Path: filepath.Join(tb.TempDir(), "keelson.db"), Clock: clockwork.NewRealClock(), CommitInterval: -1}
}

// open opens a database. If the test does not close it, it is closed at the end of the test.
func open(tb testing.TB, o Options) *DB {
	tb.Helper()
	db, err := Open(tb.Context(), o)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		if err := db.Close(ctx); err != nil && !isClosed(err) {
			tb.Errorf("close: %v", err)
		}
	})
	return db
}

func isClosed(err error) bool { return err == ErrClosed }

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

// rowAt returns the row with a sequence number. Its content follows from the number, so that every test can check it.
// One in ten rows is a tombstone, one in fifty has an empty value, and one in thirty has a large one. A
// quarter of the others share bases.
func rowAt(seq int64) Row {
	rng := rand.New(rand.NewPCG(uint64(seq), 1))
	r := Row{
		Seq: seq, Revision: seq/2 + 2, Sub: seq % 2,
		Key: fmt.Appendf(nil, "/registry/pods/default/pod-%d", rng.IntN(1000)),
	}
	if rng.IntN(10) == 0 {
		r.Tombstone = true
		return r
	}
	r.CreateRevision, r.Version, r.Lease = r.Revision, 1+rng.Int64N(5), rng.Int64N(3)
	size := rng.IntN(2000)
	switch rng.IntN(30) {
	case 0:
		size = 20_000
	case 1:
		size = 0
	}
	r.Value = bytes.Repeat([]byte{byte(seq)}, size)
	if size > 0 && size < len(template) && rng.IntN(4) == 0 {
		r.Key = fmt.Appendf(nil, "/registry/pods/similar/app-%d-%d", rng.IntN(3), rng.IntN(1000))
		r.Value = bytes.Clone(template[:minShared+size/10])
		copy(r.Value[rng.IntN(size):], fmt.Sprint("the value of row ", seq))
	}
	return r
}

// template is what the values of rowAt that share bases have in common.
var template = noise(rand.New(rand.NewPCG(1, 2)), minShared+200)

// noise returns n random bytes.
func noise(rng *rand.Rand, n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(rng.Uint32())
	}
	return b
}

// batchOf returns a batch of n rows from sequence number from on. It has one entry, whose index is the last row's
// number.
func batchOf(from int64, n int) *Batch {
	b := &Batch{}
	for i := range int64(n) {
		b.Rows = append(b.Rows, rowAt(from+i))
	}
	last := b.Rows[n-1]
	b.AppliedIndex, b.AppliedTerm, b.Revision = uint64(last.Seq), 7, last.Revision
	return b
}

// verify checks that the database has exactly the rows 1 to State.NextSeq-1, except for the deleted ones (gone), and
// that the applied index fits them. It returns the index.
func verify(tb testing.TB, db *DB, gone func(seq int64) bool) uint64 {
	tb.Helper()
	ctx := tb.Context()
	state, err := db.LoadState(ctx)
	must(tb, err)
	if got, want := state.AppliedIndex, uint64(state.NextSeq-1); got != want {
		tb.Fatalf("applied index %d with next seq %d", got, state.NextSeq)
	}
	want := int64(1)
	skip := func() {
		for want < state.NextSeq && gone(want) {
			want++
		}
	}
	err = db.Scan(ctx, 1, func(r Row) error {
		if gone(r.Seq) {
			return nil // may exist or not
		}
		skip()
		if r.Seq != want {
			return fmt.Errorf("row %d follows instead of row %d", r.Seq, want)
		}
		if w := rowAt(want); !sameRow(w, r) {
			return fmt.Errorf("row %d: %s", want, cmp.Diff(w, r))
		}
		want++
		return nil
	})
	must(tb, err)
	if skip(); want != state.NextSeq {
		tb.Fatalf("rows end before %d, next seq is %d", want, state.NextSeq)
	}
	checkIntegrity(tb, db)
	return state.AppliedIndex
}

// sameRow compares two rows. It is faster than cmp.
func sameRow(a, b Row) bool {
	same := bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value)
	a.Key, a.Value, b.Key, b.Value = nil, nil, nil, nil
	return same && reflect.DeepEqual(a, b)
}

func none(int64) bool { return false }

// checkIntegrity runs SQLite's integrity check.
func checkIntegrity(tb testing.TB, db *DB) {
	tb.Helper()
	err := db.readers.with(tb.Context(), func(c *sqlite.Conn) error {
		return c.Each("PRAGMA integrity_check", func(r *sqlite.Row) error {
			if says := r.Text(0); says != "ok" {
				return fmt.Errorf("integrity check: %s", says)
			}
			return nil
		})
	})
	must(tb, err)
}

// eventually waits until cond returns true.
func eventually(tb testing.TB, what string, cond func() bool) {
	tb.Helper()
	deadline := time.Now().Add(30 * time.Second)
	for !cond() {
		if time.Now().After(deadline) {
			tb.Fatalf("not in time: %s", what)
		}
		time.Sleep(time.Millisecond)
	}
}
