// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"keelson.io/keelson/test/testcases"
)

// afterEachRemoval has do called between the removals of a purge.
func afterEachRemoval(w *WAL, do func()) {
	core, _ := observer.New(zap.InfoLevel)
	w.log = zap.New(core, zap.Hooks(func(e zapcore.Entry) error {
		if e.Message == "purged" {
			do()
		}
		return nil
	}))
}

// unlockFiles leaves the log as a Reopen does that finds no space: closed, so that no segment is locked.
func unlockFiles(t *testing.T, w *WAL) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.broken = true; w.wal != nil {
		if err := w.close(); err != nil {
			t.Error(err)
		}
	}
}

// A purge keeps what the log needs, whatever the writer does between two removals. No segment is kept as a spare, as on
// an almost full disk. Snapshots lag behind the log's end, and entries are replaced.
func TestPurgeBesideTheWriter(t *testing.T) {
	for seed := range testcases.Count(uint64(30)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			e := &expected{rng: rand.New(rand.NewPCG(12, seed)), term: 1}
			smallSegments(t, 8*int64(40+e.rng.IntN(40)))
			dir := t.TempDir()
			w, _ := mustOpen(t, dir, 0)
			reopen := func() {
				if err := w.Reopen(); err != nil {
					t.Fatal(err)
				}
			}
			removals := 0
			for range 8 {
				w.opts.MaxWALs = 1
				w.opts.MaxSnapshots = 0
				afterEachRemoval(w, func() {
					removals++
					if unlockFiles(t, w); e.rng.IntN(2) == 0 {
						reopen()
						e.save(t, w)
					}
				})
				if e.rng.IntN(4) == 0 {
					e.receive(t, w)
				}
				for range 1 + e.rng.IntN(30) {
					e.save(t, w)
				}
				e.take(t, w)
				reopen()
				mustClose(t, w)
				w = e.check(t, dir)
			}
			mustClose(t, w)
			if removals == 0 {
				t.Error("no segment was removed")
			}
		})
	}
}

// A purge removes neither the file of its own snapshot nor a file that only looks like a segment.
func TestPurgeKeepsOtherFiles(t *testing.T) {
	smallSegments(t, 400)
	w, _ := mustOpen(t, t.TempDir(), 0)
	defer mustClose(t, w)
	w.opts.MaxWALs = 1
	w.opts.MaxSnapshots = 1
	foreign := filepath.Join(w.opts.WALDir, "0-copy.wal")
	write(t, foreign, nil)
	// A crash has left the file of a received snapshot without a record. Its name comes last.
	if err := w.saveFile(snapshotAt(500, 2)); err != nil {
		t.Fatal(err)
	}
	for last := uint64(20); last <= 60; last += 20 {
		saves(stateAt(1, last), entriesOf(1, last-19, last))(t, w)
		takes(last, 1)(t, w)
	}
	for path, want := range map[string]bool{
		foreign: true, filepath.Join(w.opts.WALDir, FirstSegment): false,
		filepath.Join(w.opts.SnapDir, snapshotName(snapshotAt(40, 1).GetMetadata())): false,
		filepath.Join(w.opts.SnapDir, snapshotName(snapshotAt(60, 1).GetMetadata())): true,
	} {
		if _, err := os.Stat(path); (err == nil) != want {
			t.Errorf("%s: %v; it should exist: %v", path, err, want)
		}
	}
}
