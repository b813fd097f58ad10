// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// secrets writes rows whose values repeat their number, and deletes some. Any 17 bytes of a value name its row.
type secrets struct {
	rng  *rand.Rand
	next int64
	live []int64
	gone map[int64]bool
}

func newSecrets(seed uint64) *secrets {
	return &secrets{rng: rand.New(rand.NewPCG(seed, 12)), next: 1, gone: map[int64]bool{}}
}

// secretAt returns a row. One in twenty has overflow pages.
func secretAt(seq int64) Row {
	rng := rand.New(rand.NewPCG(uint64(seq), 2))
	size := rng.IntN(1500)
	if rng.IntN(20) == 0 {
		size = rng.IntN(40_000)
	}
	value := bytes.Repeat(fmt.Appendf(nil, "<%07d>", seq), size/9)
	return Row{Seq: seq, Revision: seq + 1, CreateRevision: 2, Version: seq, Key: []byte("/registry/secrets/a/b"), Value: value}
}

func (s *secrets) write(t *testing.T, db *DB, n int) {
	t.Helper()
	b := &Batch{AppliedTerm: 1}
	for range n {
		b.Rows = append(b.Rows, secretAt(s.next))
		b.AppliedIndex = uint64(s.next)
		s.live = append(s.live, s.next)
		s.next++
	}
	must(t, db.Write(b))
	must(t, db.Flush(t.Context()))
}

// choose returns a share of the rows, which count as deleted from now on.
func (s *secrets) choose(percent int) (seqs []int64) {
	s.live = slices.DeleteFunc(s.live, func(seq int64) bool {
		if s.rng.IntN(100) < percent {
			seqs = append(seqs, seq)
			s.gone[seq] = true
		}
		return s.gone[seq]
	})
	return seqs
}

var secretName = regexp.MustCompile(`<(\d{7})>`)

// leftIn returns the number of deleted rows of which data has a part.
func (s *secrets) leftIn(data []byte) int {
	left := map[int64]bool{}
	for {
		i := bytes.IndexByte(data, '<')
		if i < 0 || len(data) < i+9 {
			return len(left)
		}
		name := data[i : i+9]
		if data = data[i+1:]; secretName.Match(name) {
			if seq, _ := strconv.ParseInt(string(name[1:8]), 10, 64); s.gone[seq] {
				left[seq] = true
			}
			for data = data[8:]; bytes.HasPrefix(data, name); {
				data = data[9:]
			}
		}
	}
}

// left is leftIn for the files of a database. Closing a file would release this process's locks on it.
func (s *secrets) left(t *testing.T, path string) (n int) {
	t.Helper()
	for _, suffix := range beside {
		f, err := os.Open(path + suffix)
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		must(t, err)
		t.Cleanup(func() { _ = f.Close() })
		data, err := io.ReadAll(f)
		must(t, err)
		n += s.leftIn(data)
	}
	return n
}

// wantErased checks that a copy and, after the sweep, the files have all rows but nothing of the deleted ones.
func (s *secrets) wantErased(t *testing.T, db *DB) {
	t.Helper()
	s.wantErasedCopy(t, db)
	awaitSweep(t, db)
	_, err := db.Persist(t.Context())
	must(t, err)
	if n := s.left(t, db.opts.Path); n > 0 {
		t.Errorf("%d of %d deleted rows are left in the files", n, len(s.gone))
	}
	if !marked(t, db) {
		t.Error("the sum lacks its mark")
	}
}

// wantErasedCopy checks that a copy has all rows as they were written, and nothing of the deleted ones.
func (s *secrets) wantErasedCopy(t *testing.T, db *DB) {
	t.Helper()
	cp, err := db.Copy(t.Context())
	must(t, err)
	data, err := io.ReadAll(cp)
	must(t, errors.Join(err, cp.Close()))
	if n := s.leftIn(data); n > 0 {
		t.Errorf("%d of %d deleted rows are left in a copy", n, len(s.gone))
	}
	path := testOptions(t).Path
	must(t, os.WriteFile(path, data, 0o600))
	_, err = Verify(t.Context(), path, nil)
	must(t, err)
	var have []int64
	must(t, ScanFile(t.Context(), path, func(r Row) error {
		if have = append(have, r.Seq); !sameRow(r, secretAt(r.Seq)) {
			return fmt.Errorf("row %d has changed", r.Seq)
		}
		return nil
	}))
	if !slices.Equal(have, s.live) {
		t.Errorf("the copy has %d rows, want %d", len(have), len(s.live))
	}
	checkIntegrity(t, db)
}

func marked(t *testing.T, db *DB) bool {
	t.Helper()
	state, err := db.LoadState(t.Context())
	must(t, err)
	return strings.HasSuffix(state.Settings[settingContentSum].Text, erasedMark)
}

func awaitSweep(t *testing.T, db *DB) {
	t.Helper()
	eventually(t, "the sweep ends", func() bool {
		db.Erase()
		return !db.erasure.pending.Load()
	})
}

// deleteAsOlder deletes rows of a closed database as an older release does: it follows the sum, and knows no mark.
func deleteAsOlder(t *testing.T, path, secure string, seqs []int64) {
	t.Helper()
	c, err := openConn(path, modeUse, "secure_delete="+secure)
	must(t, err)
	defer c.Close()
	state := State{Settings: map[string]Setting{}}
	must(t, loadState(c, &state))
	var sum contentSum
	_, err = fmt.Sscanf(state.Settings[settingContentSum].Text, "%d %x", &sum.applied, &sum.total)
	must(t, err)
	sum.follow(c)
	must(t, c.Exec("BEGIN"))
	for _, seq := range seqs {
		must(t, c.Exec(deleteRows, seq, seq))
	}
	must(t, c.Exec(upsertSetting, settingContentSum, fmt.Sprintf("%d %016x", sum.applied, sum.total)))
	must(t, c.Exec("COMMIT"))
}

// TestDeletedRowsAreErased deletes rows again and again, so that SQLite moves the others between pages.
func TestDeletedRowsAreErased(t *testing.T) {
	t.Parallel()
	for seed, pageSize := range []int{4096, DefaultPageSize, 65536} {
		o := testOptions(t)
		s := newSecrets(uint64(seed))
		o.PageSize = pageSize
		db := open(t, o)
		for round := range 6 {
			s.write(t, db, 700)
			// A reader keeps the -wal file through a checkpoint.
			reader, err := db.Copy(t.Context())
			must(t, err)
			must(t, db.Delete(t.Context(), s.choose(30)))
			if round%2 == 1 {
				_, err = db.Persist(t.Context())
				must(t, err)
			}
			must(t, reader.Close())
			must(t, db.Delete(t.Context(), s.choose(30)))
			if round%3 == 2 {
				<-db.Vacuum()
			}
			s.wantErased(t, db)
		}
		must(t, db.Close(t.Context()))
		if db = open(t, o); db.erasure.pending.Load() {
			t.Error("a file that is erased gets a sweep")
		}
	}
}

// TestSweep has an older release write between two starts. With secure_delete it leaves less, but still something.
func TestSweep(t *testing.T) {
	t.Parallel()
	for _, secure := range []string{"OFF", "ON"} {
		o := testOptions(t)
		s := newSecrets(2)
		o.PageSize = 4096
		for range 2 {
			db := open(t, o)
			s.write(t, db, 3000)
			must(t, db.Close(t.Context()))
			for range 4 {
				deleteAsOlder(t, o.Path, secure, s.choose(30))
			}
			left := s.left(t, o.Path)
			if t.Logf("secure_delete=%s leaves %d of %d rows", secure, left, len(s.gone)); left == 0 {
				t.Fatal("nothing is left to erase")
			}
			// New rows take free pages. A crash leaves the sweep to the next start.
			db = open(t, o)
			s.write(t, db, 300)
			s.wantErasedCopy(t, db)
			must(t, db.do(t.Context(), db.sweepSlice))
			must(t, db.Abandon())
			// Rows and pages move during the sweep.
			db = open(t, o)
			must(t, db.do(t.Context(), db.sweepSlice))
			must(t, db.Delete(t.Context(), s.choose(10)))
			must(t, db.do(t.Context(), db.vacuumSlice))
			_, err := db.Persist(t.Context())
			if must(t, err); marked(t, db) {
				t.Error("the sum has its mark before the end of the sweep")
			}
			s.wantErased(t, db)
			must(t, db.Close(t.Context()))
		}
	}
}

// TestEndSweep stops the clock after new rows, so that the sweep pauses for ever.
func TestEndSweep(t *testing.T) {
	t.Parallel()
	o := testOptions(t)
	o.Clock = clockwork.NewFakeClock()
	s := newSecrets(7)
	db := open(t, o)
	awaitSweep(t, db)
	value := bytes.Repeat([]byte("<0000001>"), 200_000)
	must(t, db.Write(&Batch{AppliedIndex: 1, Rows: []Row{{Seq: 1, Key: []byte("k"), Value: value}}}))
	_, err := db.Persist(t.Context())
	s.gone[1] = true
	must(t, errors.Join(err, db.Delete(t.Context(), []int64{1})))
	for range 10 { // each would get a slice
		db.Erase()
		must(t, db.do(t.Context(), func() error { return nil }))
	}
	_, err = db.Persist(t.Context())
	must(t, err)
	if s.left(t, o.Path) == 0 {
		t.Fatal("the sweep has not paused")
	}
	must(t, db.EndSweep(t.Context()))
	_, err = db.Persist(t.Context())
	must(t, err)
	if s.left(t, o.Path) > 0 {
		t.Error("deleted rows are left")
	}
}

// TestEraseAfterCrash ends the process between a deletion and the checkpoint. Recover copies the -wal file as it is.
func TestEraseAfterCrash(t *testing.T) {
	t.Parallel()
	o := rareCheckpoints(t)
	s := newSecrets(2)
	db := open(t, o)
	s.write(t, db, 3000)
	for range 4 {
		must(t, db.Delete(t.Context(), s.choose(30)))
	}
	must(t, db.Abandon())
	_, err := Recover(t.Context(), o)
	must(t, err)
	db = open(t, o)
	s.wantErased(t, db)
}

// TestEraseOnAShortDisk wants the erasure to wait while the disk is short.
func TestEraseOnAShortDisk(t *testing.T) {
	t.Parallel()
	o := rareCheckpoints(t)
	s := newSecrets(3)
	var short atomic.Bool
	o.DiskShort = short.Load
	db := open(t, o)
	must(t, db.Write(&Batch{AppliedIndex: 1, Rows: []Row{{Seq: 1, Key: []byte("k"), Value: bytes.Repeat([]byte("<0000001>"), 200_000)}}}))
	_, err := db.Persist(t.Context())
	must(t, err)
	short.Store(true)
	s.gone[1] = true
	db.Erase()
	must(t, db.Delete(t.Context(), []int64{1}))
	must(t, db.do(t.Context(), db.finishSweep))
	if db.Stats().WALBytes > 200_000 {
		t.Errorf("the deletion has written %d bytes", db.Stats().WALBytes)
	}
	_, err = db.Persist(t.Context())
	if must(t, err); marked(t, db) || s.left(t, o.Path) == 0 {
		t.Error("the value is erased, or is said to be")
	}
	short.Store(false)
	s.wantErased(t, db)
}

// TestCloseErases closes the database directly after a deletion.
func TestCloseErases(t *testing.T) {
	t.Parallel()
	o := testOptions(t)
	s := newSecrets(6)
	clock := clockwork.NewFakeClock()
	o.Clock = clock
	o.CheckpointBytes = 1 << 20
	db := open(t, o)
	s.write(t, db, 3000)
	db.Erase()
	clock.Advance(eraseTime)
	must(t, db.Delete(t.Context(), s.choose(95)))
	must(t, db.Close(t.Context()))
	if n := s.left(t, o.Path); n > 0 {
		t.Errorf("%d of %d deleted rows are left", n, len(s.gone))
	}
}

// TestEraseLeavesCorruptPages changes a pointer map so that all pages have the same role. Their rows must stay.
func TestEraseLeavesCorruptPages(t *testing.T) {
	t.Parallel()
	o := testOptions(t)
	s := newSecrets(4)
	db := open(t, o)
	s.write(t, db, 300)
	must(t, db.Close(t.Context()))
	data, err := os.ReadFile(o.Path)
	must(t, err)
	pointers := bytes.Clone(data[DefaultPageSize : 2*DefaultPageSize])
	for _, role := range []byte{roleFree, roleFirstOverflow, roleLaterOverflow, roleBranch} {
		for at := DefaultPageSize; at+mapEntrySize <= 2*DefaultPageSize; at += mapEntrySize {
			data[at] = role
		}
		must(t, os.WriteFile(o.Path, data, 0o600))
		eraseAll(t, o.Path)
		after, err := os.ReadFile(o.Path)
		must(t, err)
		copy(after[DefaultPageSize:], pointers)
		must(t, os.WriteFile(o.Path, after, 0o600))
		if _, err := Verify(t.Context(), o.Path, nil); err != nil {
			t.Errorf("role %d: %v", role, err)
		}
	}
}

// eraseAll sweeps all pages of a small database that is not open.
func eraseAll(t *testing.T, path string) {
	t.Helper()
	c, err := openConn(path, modeUse)
	must(t, err)
	defer c.Close()
	must(t, c.Exec("BEGIN IMMEDIATE"))
	left, err := sweep{free: 1, all: 1, end: math.MaxUint32}.slice(c, func() bool { return true })
	must(t, errors.Join(err, c.Exec("COMMIT")))
	if !left.done() {
		t.Fatalf("the sweep has left %+v", left)
	}
}

// TestEraseWithoutPointerMap wants a file that another program has rebuilt to work, and not to count as erased.
func TestEraseWithoutPointerMap(t *testing.T) {
	t.Parallel()
	o := testOptions(t)
	s := newSecrets(5)
	db := open(t, o)
	s.write(t, db, 20)
	must(t, db.Close(t.Context()))
	c, err := openConn(o.Path, modeUse)
	must(t, err)
	must(t, c.Script("PRAGMA auto_vacuum=NONE; VACUUM"))
	c.Close()
	db = open(t, o)
	must(t, db.Delete(t.Context(), s.choose(100)))
	_, err = db.Persist(t.Context())
	must(t, errors.Join(err, db.do(t.Context(), db.sweepSlice), db.Stats().Err))
	clear(s.gone) // some may be left
	if s.wantErasedCopy(t, db); marked(t, db) {
		t.Error("the sum has its mark")
	}
}

// FuzzSpans wants the used bytes of any page to lie within it, in order, and to stay the same when the others are zero.
func FuzzSpans(f *testing.F) {
	c, err := openConn(testOptions(f).Path, modeCreate, "page_size=512")
	must(f, err)
	defer c.Close()
	must(f, c.Script(`CREATE TABLE t (v); CREATE INDEX i ON t (v);
		WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 30) INSERT INTO t SELECT printf('%.*c', i * i, 'x') FROM n;
		DELETE FROM t WHERE rowid % 3 = 0`))
	must(f, c.Each("SELECT data FROM sqlite_dbpage", func(r *sqlite.Row) error {
		f.Add(r.Blob(0))
		return nil
	}))
	f.Fuzz(func(t *testing.T, data []byte) {
		page := make([]byte, 512)
		copy(page, data)
		spans := new(eraser).spans(page)
		for i := 1; i < len(spans); i++ {
			clear(page[spans[i-1].to:spans[i].from])
		}
		if again := new(eraser).spans(page); !slices.Equal(spans, again) {
			t.Errorf("the used bytes %v have become %v", spans, again)
		}
	})
}
