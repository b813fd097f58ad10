// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// objects writes similar values, and remembers those that it has not deleted. The values have every byte, zeros and
// broken UTF-8 included, and each has a token of its own.
type objects struct {
	rng    *rand.Rand
	kinds  [][]byte
	next   int64
	rows   map[int64]Row
	tokens map[int64][]byte // also of deleted rows
}

func newObjects(seed uint64) *objects {
	o := &objects{rng: rand.New(rand.NewPCG(seed, 4)), next: 1, rows: map[int64]Row{}, tokens: map[int64][]byte{}}
	for _, size := range []int{minShared, 3000, 10_500, 30_000} {
		o.kinds = append(o.kinds, append([]byte("k8s\x00"), noise(o.rng, size)...))
	}
	return o
}

func (o *objects) row() Row {
	kind := o.rng.IntN(len(o.kinds))
	r := Row{Seq: o.next, Revision: o.next + 1, Key: fmt.Appendf(nil, "/registry/pods/shop/app%d-%d", kind, o.rng.IntN(20))}
	if o.next++; o.rng.IntN(20) == 0 {
		r.Tombstone = true
		return r
	}
	r.CreateRevision = 2
	r.Version = r.Seq
	r.Value = o.kinds[kind]
	for range o.rng.IntN(3) {
		at := o.rng.IntN(len(r.Value) - 20)
		r.Value = slices.Concat(r.Value[:at], noise(o.rng, o.rng.IntN(20)), r.Value[at+o.rng.IntN(20):])
	}
	if o.rng.IntN(4) == 0 {
		o.kinds[kind] = r.Value // the kind drifts
	}
	at := o.rng.IntN(len(r.Value) + 1)
	o.tokens[r.Seq] = noise(o.rng, 16)
	r.Value = slices.Concat(r.Value[:at], o.tokens[r.Seq], r.Value[at:])
	return r
}

func (o *objects) write(t *testing.T, db *DB, n int) {
	t.Helper()
	var rows []Row
	for range n {
		rows = append(rows, o.row())
		o.rows[o.next-1] = rows[len(rows)-1]
	}
	writeRows(t, db, rows)
}

func writeRows(t *testing.T, db *DB, rows []Row) {
	t.Helper()
	must(t, db.Write(&Batch{Rows: rows, AppliedIndex: uint64(rows[len(rows)-1].Seq), AppliedTerm: 1}))
	must(t, db.Flush(t.Context()))
}

func (o *objects) seqs() []int64 { return slices.Sorted(maps.Keys(o.rows)) }

// delete deletes a share of the rows.
func (o *objects) delete(t *testing.T, db *DB, percent int) {
	t.Helper()
	gone := slices.DeleteFunc(o.seqs(), func(int64) bool { return o.rng.IntN(100) >= percent })
	for _, seq := range gone {
		delete(o.rows, seq)
	}
	must(t, db.Delete(t.Context(), gone))
}

// want checks that a way to read rows gives exactly the remaining ones.
func (o *objects) want(t *testing.T, how string, each func(fn func(Row) error) error) {
	t.Helper()
	var seqs []int64
	must(t, each(func(r Row) error {
		if seqs = append(seqs, r.Seq); !sameRow(r, o.rows[r.Seq]) {
			return fmt.Errorf("%s gives another row %d", how, r.Seq)
		}
		return nil
	}))
	if !slices.Equal(seqs, o.seqs()) {
		t.Fatalf("%s gives the rows %v, want %v", how, seqs, o.seqs())
	}
}

// readers returns each way in which Go code reads the values of a database.
func readers(t *testing.T, db *DB, seqs []int64) map[string]func(fn func(Row) error) error {
	return map[string]func(fn func(Row) error) error{
		"Scan": func(fn func(Row) error) error { return db.Scan(t.Context(), 1, fn) },
		"Read": func(fn func(Row) error) error {
			return db.Read(t.Context(), seqs, func(_ int, r Row) error { return fn(r) })
		},
		"View": func(fn func(Row) error) error {
			return db.View(t.Context(), func(v *View) error { return v.Scan(t.Context(), fn) })
		},
		"Copy": func(fn func(Row) error) error {
			cp, err := db.Copy(t.Context())
			must(t, err)
			for err == nil {
				var r Row
				if r, err = cp.Next(); err == nil {
					err = fn(r)
				}
			}
			if must(t, cp.Close()); errors.Is(err, io.EOF) {
				return nil
			}
			return err
		},
	}
}

// views are queries for the sequence number, the size and the value of rows, with whether they give all writes.
var views = map[string]bool{
	"SELECT seq, length(value), hex(value) FROM history WHERE typeof(value) = 'blob'": true,
	"SELECT revision - 1, size, hex(value) FROM changes WHERE op <> 'delete'":         true,
	"SELECT seq, length(value), hex(value) FROM live ORDER BY seq":                    false,
	"SELECT revision - 1, size, hex(value) FROM objects ORDER BY revision":            false,
}

// wantViews checks the values that the documented views return to a function that runs queries.
func (o *objects) wantViews(t *testing.T, run func(sql string) string) {
	t.Helper()
	newest := map[string]int64{}
	for _, seq := range o.seqs() {
		newest[string(o.rows[seq].Key)] = seq
	}
	for sql, all := range views {
		var want strings.Builder
		for _, seq := range o.seqs() {
			r := o.rows[seq]
			inView := all || newest[string(r.Key)] == seq
			if inView && !r.Tombstone {
				fmt.Fprintln(&want, seq, len(r.Value), strings.ToUpper(hex.EncodeToString(r.Value)))
			}
		}
		if strings.TrimSpace(run(sql)) != strings.TrimSpace(want.String()) {
			t.Errorf("other values from %s", sql)
		}
	}
}

func count(t *testing.T, db *DB, sql string) (n int64) {
	t.Helper()
	must(t, db.readers.with(t.Context(), func(c *sqlite.Conn) (err error) {
		n, err = c.Int(sql)
		return err
	}))
	return n
}

func noRest(context.Context) error { return nil }

// TestSharedValues writes, deletes, trims and restarts at random. Rows are also written in the middle of a trim, so
// that they use bytes which it has found unused. Go and SQL must return the bytes that were written.
func TestSharedValues(t *testing.T) {
	for seed := range uint64(4) {
		options := testOptions(t)
		o := newObjects(seed)
		db := open(t, options)
		for round := range 6 {
			o.write(t, db, 60)
			o.delete(t, db, 50+o.rng.IntN(51))
			must(t, db.TrimBases(t.Context(), func(context.Context) error {
				o.write(t, db, 5)
				return nil
			}))
			if o.rng.IntN(3) == 0 {
				must(t, db.Close(t.Context()))
				db = open(t, options)
			}
			o.write(t, db, 10)
			for how, each := range readers(t, db, o.seqs()) {
				o.want(t, fmt.Sprintf("seed %d, round %d: %s", seed, round, how), each)
			}
		}
		if n := count(t, db, "SELECT count(base) FROM stored"); n < int64(len(o.rows))/3 {
			t.Errorf("seed %d: only %d of %d rows have a base", seed, n, len(o.rows))
		}
		const saved = "SELECT sum(size - length(value) - length(pieces)) - (SELECT sum(length(bytes)) FROM base) FROM stored"
		if got, want := db.Stats().SavedBytes, max(count(t, db, saved), 0); got != want {
			t.Errorf("seed %d: %d bytes count as saved, want %d", seed, got, want)
		}
		o.wantViews(t, func(sql string) string { return query(t, db, sql) })
	}
}

// shells returns the sqlite3 of this machine, and those in KEELSON_SQLITE_SHELLS.
func shells() []string {
	all := strings.Fields(os.Getenv("KEELSON_SQLITE_SHELLS"))
	if shell, err := exec.LookPath("sqlite3"); err == nil {
		all = append(all, shell)
	}
	return all
}

func inShell(t *testing.T, shell, path, sql string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), shell, "-batch", "-separator", " ", path, sql).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %s: %v: %.200s", shell, sql, err, out)
	}
	return string(out)
}

// TestSharedValuesInShell reads the views with plain shells. Those before 3.37 take another way through the view. A
// view without the first way stands in for them.
func TestSharedValuesInShell(t *testing.T) {
	options := testOptions(t)
	o := newObjects(7)
	db := open(t, options)
	o.write(t, db, 100)
	o.delete(t, db, 60)
	must(t, db.TrimBases(t.Context(), noRest))
	view := query(t, db, "SELECT sql FROM sqlite_schema WHERE name = 'whole'")
	must(t, db.Close(t.Context()))
	for _, shell := range shells() {
		o.wantViews(t, func(sql string) string { return inShell(t, shell, options.Path, sql) })
	}
	if !strings.Contains(view, "group_concat(") {
		t.Fatalf("the view is %s", view)
	}
	alter(t, options.Path, "DROP VIEW whole;"+strings.Replace(view, "group_concat(", "min(", 1))
	db = open(t, options)
	o.wantViews(t, func(sql string) string { return query(t, db, sql) })
}

// TestTrimLeavesNothing looks for the tokens of deleted values, some of which have become bases.
func TestTrimLeavesNothing(t *testing.T) {
	db := open(t, testOptions(t))
	o := newObjects(11)
	left := func() (n int) {
		cp, err := db.Copy(t.Context())
		must(t, err)
		data, err := io.ReadAll(cp)
		must(t, errors.Join(err, cp.Close()))
		for seq, token := range o.tokens {
			if _, live := o.rows[seq]; !live && bytes.Contains(data, token) {
				n++
			}
		}
		return n
	}
	o.write(t, db, 300)
	o.delete(t, db, 80)
	if left() == 0 {
		t.Fatal("no base was made from a deleted value")
	}
	must(t, db.TrimBases(t.Context(), noRest))
	if n := left(); n > 0 {
		t.Errorf("%d deleted values are left", n)
	}
	o.delete(t, db, 100)
	must(t, db.TrimBases(t.Context(), noRest))
	bases := count(t, db, "SELECT count(*) FROM base")
	if saved := db.sum.saved; bases != 0 || saved != 0 {
		t.Errorf("without rows, there are %d bases and %d saved bytes", bases, saved)
	}
}

// TestSpaceOfValues compares the size of the database with that of its values.
func TestSpaceOfValues(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 5))
	kinds := make([][]byte, 10)
	for i := range kinds {
		kinds[i] = bytes.ReplaceAll(noise(rng, 10_500), []byte{0xff}, []byte{0})
	}
	similar := func(i int) []byte { return slices.Concat(kinds[i%10][:5000], noise(rng, 100), kinds[i%10][5100:]) }
	for _, test := range []struct {
		name, key string // %[1]d is the row's number, %[2]d its kind
		value     func(i int) []byte
		atMost    float64
		shared    bool
	}{
		{"Deployments", "/registry/pods/a/app%[2]d-%[1]d", similar, 0.15, true},
		{"versions of keys with one stem", "/registry/configmaps/a/app-%[2]d", similar, 0.15, true},
		{"Secrets", "/registry/secrets/a/app%[2]d-%[1]d", similar, 1.2, false},
		{"small", "/registry/pods/a/app%[2]d-%[1]d", func(i int) []byte { return similar(i)[:minShared-1] }, 1.4, false},
		{"Secrets of 16.5 kB", "/registry/secrets/a/app%[2]d-%[1]d", func(int) []byte { return noise(rng, 16_500) }, 1.1, false},
		{"random", "/registry/pods/a/app%[2]d-%[1]d", func(int) []byte { return noise(rng, 10_500) }, 1.2, false},
		{"1 to 100 kB", "/registry/pods/a/app%[2]d-%[1]d", func(int) []byte { return noise(rng, 1000<<rng.IntN(7)*(100+rng.IntN(57))/100) }, 1.2, false},
	} {
		db := open(t, testOptions(t))
		values := 0
		rows := make([]Row, 500)
		for i := range rows {
			rows[i] = Row{Seq: int64(i + 1), Revision: int64(i + 2), Version: 1, Key: fmt.Appendf(nil, test.key, i, i%10), Value: test.value(i)}
			values += len(rows[i].Value)
		}
		writeRows(t, db, rows)
		s := db.Stats()
		if ratio := float64(s.TotalBytes-s.EmptyBytes) / float64(values); ratio > test.atMost {
			t.Errorf("%s: the values take %.2f times their size, want at most %v", test.name, ratio, test.atMost)
		}
		if s.TotalBytes+s.SavedBytes < int64(values) {
			t.Errorf("%s: %d bytes of values count as %d", test.name, values, s.TotalBytes+s.SavedBytes)
		}
		if bases := count(t, db, "SELECT count(*) FROM base"); bases > 0 != test.shared {
			t.Errorf("%s: %d bases", test.name, bases)
		}
	}
}

// TestSmallValueFreesLargeBase shrinks an object. Its old size must become free.
func TestSmallValueFreesLargeBase(t *testing.T) {
	db := open(t, testOptions(t))
	large := noise(rand.New(rand.NewPCG(1, 6)), 100_000)
	var rows []Row
	for i, value := range [][]byte{large, large, large, large[:minShared]} {
		rows = append(rows, Row{Seq: int64(i + 1), Revision: int64(i + 2), Version: 1, Key: []byte("/registry/configmaps/a/b"), Value: value})
	}
	writeRows(t, db, rows)
	const bases = "SELECT coalesce(sum(length(bytes)), 0) FROM base"
	before := count(t, db, bases)
	must(t, errors.Join(db.Delete(t.Context(), []int64{1, 2, 3}), db.TrimBases(t.Context(), noRest)))
	if after := count(t, db, bases); before < int64(len(large)) || after > minShared {
		t.Errorf("bases of %d bytes have become %d", before, after)
	}
}

// TestCorruptBase checks that no reader gets a wrong value, and that writes go on.
func TestCorruptBase(t *testing.T) {
	for name, script := range map[string]string{
		"changed bytes":  "UPDATE base SET bytes = CAST(substr(bytes, 1, 200) || zeroblob(100) || substr(bytes, 301) AS BLOB)",
		"a short base":   "UPDATE base SET bytes = substr(bytes, 1, 100)",
		"no base":        "DELETE FROM base",
		"changed pieces": "UPDATE stored SET pieces = replace(pieces, '[0,', '[1,')",
	} {
		t.Run(name, func(t *testing.T) {
			options := testOptions(t)
			o := newObjects(3)
			db := open(t, options)
			o.write(t, db, 50)
			must(t, db.Close(t.Context()))
			alter(t, options.Path, script)
			if _, err := Verify(t.Context(), options.Path, nil); !errors.Is(err, ErrCorrupt) {
				t.Errorf("Verify: %v", err)
			}
			var reported atomic.Bool
			options.OnDamage = func(error) { reported.Store(true) }
			clock := clockwork.NewFakeClock()
			options.Clock = clock
			db = open(t, options)
			go func() { // through the pauses between the attempts of a reader
				for clock.BlockUntilContext(t.Context(), 1) == nil && t.Context().Err() == nil {
					clock.Advance(retryMax)
				}
			}()
			for how, each := range readers(t, db, o.seqs()) {
				err := each(func(r Row) error {
					if !sameRow(r, o.rows[r.Seq]) {
						t.Errorf("%s gives a wrong row %d", how, r.Seq)
					}
					return nil
				})
				if !errors.Is(err, ErrCorrupt) {
					t.Errorf("%s: %v", how, err)
				}
			}
			if !reported.Load() {
				t.Error("the damage was not reported")
			}
			o.write(t, db, 50)
		})
	}
}

// TestViewOfMissingBase checks that SQL does not take a value without its base for a deletion.
func TestViewOfMissingBase(t *testing.T) {
	options := written(t, 100)
	alter(t, options.Path, "DELETE FROM base")
	c, err := openConn(options.Path, modeRead)
	must(t, err)
	defer c.Close()
	if _, err := c.Int("SELECT count(value) FROM history"); err == nil || !strings.Contains(err.Error(), "is damaged") {
		t.Errorf("values: %v", err)
	}
	for _, sql := range []string{"SELECT sum(size) FROM objects", "SELECT sum(size) FROM changes", "SELECT count(*) FROM live"} {
		if n, err := c.Int(sql); err != nil || n == 0 {
			t.Errorf("%s computes values: %d, %v", sql, n, err)
		}
		for _, shell := range shells() {
			inShell(t, shell, options.Path, sql)
		}
	}
}

// TestRolledBackBase checks that no row refers to a base of a transaction that has failed.
func TestRolledBackBase(t *testing.T) {
	db := open(t, testOptions(t))
	lost := newObjects(5)
	o := newObjects(6)
	b := &Batch{}
	for range 50 {
		b.Rows = append(b.Rows, lost.row())
	}
	o.kinds = lost.kinds
	must(t, db.do(t.Context(), func() error {
		if db.transact(func() error { return errors.Join(db.apply([]*queued{{batch: b}}), io.EOF) }) == nil {
			t.Error("the transaction was committed")
		}
		return nil
	}))
	o.write(t, db, 50)
	o.want(t, "Copy", readers(t, db, nil)["Copy"])
}
