// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"os"
	"sync"
	"testing"

	"github.com/prometheus/procfs"
)

// largeRows returns a database of rows of 100 kB, and their numbers.
func largeRows(t *testing.T, o Options, n int) (db *DB, seqs []int64) {
	t.Helper()
	db = open(t, o)
	b := batchOf(1, n)
	for i := range b.Rows {
		r := &b.Rows[i]
		r.Key = []byte("/registry/secrets/default/release") // which shares nothing
		r.Tombstone, r.Value = false, make([]byte, 100e3)
		seqs = append(seqs, r.Seq)
	}
	must(t, db.Write(b))
	must(t, db.Flush(t.Context()))
	return db, seqs
}

func TestOpenPreloadsOnlyWhatFits(t *testing.T) {
	o := testOptions(t)
	db, _ := largeRows(t, o, 50)
	must(t, db.Close(t.Context()))
	file, err := os.Stat(o.Path)
	must(t, err)
	read := func() int64 {
		self, err := procfs.Self()
		must(t, err)
		counters, err := self.IO()
		if err != nil {
			t.Skip("the kernel does not count reads:", err)
		}
		return int64(counters.RChar)
	}
	for _, o.PreloadBytes = range []int64{file.Size(), file.Size() - 1} {
		before := read()
		must(t, open(t, o).Close(t.Context()))
		bytes := read() - before
		if fits := o.PreloadBytes >= file.Size(); fits != (bytes >= file.Size()) {
			t.Errorf("with room for %d bytes, %d of %d are read", o.PreloadBytes, bytes, file.Size())
		}
	}
}

// The kernel reads ahead only upwards. A deletion during a sweep must not make it skip a page.
func TestSweepGoesUpwards(t *testing.T) {
	db, _ := largeRows(t, testOptions(t), 50)
	must(t, db.do(t.Context(), func() (err error) {
		db.sweepAll()
		left := &db.erasure.left
		if *left, err = left.slice(db.w, func() bool { return false }); err != nil {
			return err
		}
		db.sweepFree()
		if want := (sweep{free: 1, all: rowsPerTurn, end: uint32(db.pages) + 1}); *left != want {
			t.Errorf("%+v is left, want %+v", *left, want)
		}
		return nil
	}))
}

// A single row is read while each of many lists still has most of its rows to go.
func TestRowWaitsForNoList(t *testing.T) {
	o := testOptions(t)
	db, seqs := largeRows(t, o, 100)
	step := make(chan struct{})
	var reads sync.WaitGroup
	defer reads.Wait()
	defer close(step)
	for range 20 {
		reads.Go(func() {
			rows := 0
			err := db.Read(t.Context(), seqs, func(int, Row) error {
				rows++
				<-step
				return nil
			})
			if err != nil || rows != len(seqs) {
				t.Errorf("a list has %d rows: %v", rows, err)
			}
		})
	}
	eventually(t, "lists have all connections", func() bool { return len(db.readers.slots) == 0 })
	done := make(chan error, 1)
	reads.Go(func() { done <- db.Read(t.Context(), seqs[:1], func(int, Row) error { return nil }) })
	steps := 0
	eventually(t, "the row is read before a list could end", func() bool {
		if steps++; steps < len(seqs) {
			step <- struct{}{}
		}
		return len(done) > 0
	})
	must(t, <-done)
}

// SQLite's check walks backwards through a file that is in order, so nearly all of its blocks can be read ahead.
func TestCheckIsReadAhead(t *testing.T) {
	db, _ := largeRows(t, testOptions(t), 100)
	c, err := openConn(saveCopy(t, db), modeImmutable)
	must(t, err)
	defer c.Close()
	recent, requested := blockReads{}, map[int64]bool{}
	reads, waits := 0, 0
	defer c.OnRead(func(_ int, offset, size int64) {
		block := offset / blockBytes
		reads++
		if !requested[block] {
			waits++
		}
		if recent.fills(block, size) {
			for i := range int64(blocksAhead) {
				requested[block-1-i] = true
			}
		}
	})()
	must(t, c.Exec(quickCheck))
	if reads < 100*100_000/DefaultPageSize || waits > reads/10 {
		t.Errorf("%d of %d pages were not read ahead", waits, reads)
	}
}
