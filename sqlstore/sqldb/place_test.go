// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/jonboulle/clockwork"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// beside are the files of a database that a copy has, too.
var beside = []string{"", "-wal", "-shm", "-undo", "-place"}

// contentsOf returns the content of a database's files.
func contentsOf(t *testing.T, path string) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	for _, suffix := range beside {
		if data, err := os.ReadFile(path + suffix); err == nil {
			files[suffix] = data
		}
	}
	return files
}

// putFiles writes the files of a database. Existing files are overwritten in place, as cp does.
func putFiles(t *testing.T, path string, files map[string][]byte) {
	t.Helper()
	for suffix, data := range files {
		must(t, os.WriteFile(path+suffix, data, 0o600))
	}
}

// twoStates returns copies of a database's files from two moments, with compactions and checkpoints in between.
func twoStates(t *testing.T) (o Options, early, late map[string][]byte) {
	t.Helper()
	o = testOptions(t)
	db := open(t, o)
	must(t, db.Write(batchOf(1, 3000)))
	must(t, db.Write(&Batch{Leases: []LeaseChange{{Lease: Lease{ID: 1, TTL: 5}}, {Lease: Lease{ID: 2, TTL: 6}}}}))
	_, err := db.Persist(t.Context())
	must(t, err)
	must(t, db.Write(batchOf(3001, 100))) // in the -wal file
	must(t, db.Flush(t.Context()))
	early = contentsOf(t, o.Path)
	must(t, db.Write(&Batch{Leases: []LeaseChange{{Op: Delete, Lease: Lease{ID: 1}}, {Lease: Lease{ID: 2, TTL: 7}}}}))
	must(t, db.Write(batchOf(3101, 1000)))
	var old []int64
	for seq := int64(1); seq < 2000; seq += 3 {
		old = append(old, seq)
	}
	must(t, db.Delete(t.Context(), old))
	_, err = db.Persist(t.Context())
	must(t, err)
	must(t, db.Write(batchOf(4101, 10)))
	must(t, db.Close(t.Context()))
	return o, early, contentsOf(t, o.Path)
}

func compacted(seq int64) bool { return seq < 2000 && seq%3 == 1 }

// TestCopies opens copies of a database's files. Those of one moment hold its state. If only the -wal file is of
// another moment, the database file counts alone. Others are refused, also where they replace the original files.
func TestCopies(t *testing.T) {
	o, early, late := twoStates(t)
	mixed := append(append([]byte{}, early[""][:len(early[""])/2]...), late[""][len(early[""])/2:]...)
	with := func(files map[string][]byte, suffix string, data []byte) map[string][]byte {
		changed := map[string][]byte{}
		for s, d := range files {
			changed[s] = d
		}
		changed[suffix] = data
		return changed
	}
	for _, tc := range []struct {
		name  string
		files map[string][]byte
		index uint64 // 0: refused
	}{
		{"one moment", early, 3100},
		{"closed", late, 4110},
		{"-wal file of an earlier moment", with(late, "-wal", early["-wal"]), 4110},
		{"database file of two moments", with(late, "", mixed), 0},
		{"database file of two moments, with a -wal file", with(early, "", mixed), 0},
	} {
		for _, place := range []string{"elsewhere", "over the original"} {
			t.Run(tc.name+" "+place, func(t *testing.T) {
				copied := o
				if place == "elsewhere" {
					copied.Path = filepath.Join(t.TempDir(), "keelson.db")
				} else {
					must(t, removeBeside(o.Path))
					putFiles(t, o.Path, late)
					db := open(t, o) // notes its place
					must(t, db.Close(t.Context()))
				}
				putFiles(t, copied.Path, tc.files)
				db, err := Open(t.Context(), copied)
				if tc.index == 0 {
					if !errors.Is(err, ErrTornCopy) {
						t.Errorf("error %v", err)
					}
					_, err = Open(t.Context(), copied)
					if !errors.Is(err, ErrTornCopy) {
						t.Errorf("the second time: error %v", err)
					}
					return
				}
				must(t, err)
				if got := verify(t, db, compacted); got != tc.index {
					t.Errorf("applied index %d, want %d", got, tc.index)
				}
				must(t, db.Close(t.Context()))
			})
		}
	}
}

// TestCopyBackAfterStop copies the files of a running database back over the same files, without a start in between.
func TestCopyBackAfterStop(t *testing.T) {
	o, early, late := twoStates(t)
	half := len(early[""]) / 2
	early[""] = append(early[""][:half:half], late[""][half:]...)
	putFiles(t, o.Path, early)
	if _, err := Open(t.Context(), o); !errors.Is(err, ErrTornCopy) {
		t.Errorf("error %v", err)
	}
}

// TestCopyAheadOfLog opens a copy whose log was copied first: the database file alone is the state to continue from.
func TestCopyAheadOfLog(t *testing.T) {
	o, early, _ := twoStates(t)
	o.Path = filepath.Join(t.TempDir(), "keelson.db")
	putFiles(t, o.Path, early)
	for _, tc := range []struct {
		last  uint64
		index uint64
	}{{2999, 0}, {3050, 3000}} {
		o.LastEntry = func() (uint64, bool, error) { return tc.last, true, nil }
		if state, err := Recover(t.Context(), o); state.AppliedIndex != tc.index || (err == nil) != (tc.index > 0) {
			t.Errorf("applied index %d, want %d: %v", state.AppliedIndex, tc.index, err)
		}
		db, err := Open(t.Context(), o)
		if tc.index == 0 {
			if !errors.Is(err, ErrTornCopy) {
				t.Errorf("error %v", err)
			}
			continue
		}
		must(t, err)
		if got := verify(t, db, none); got != tc.index {
			t.Errorf("applied index %d, want %d", got, tc.index)
		}
		must(t, db.Close(t.Context()))
	}
}

// TestOriginalIsNotChecked opens a database where it was closed or left by a crash: no complete check.
func TestOriginalIsNotChecked(t *testing.T) {
	o := testOptions(t)
	logs, lines := observer.New(zap.InfoLevel)
	o.Logger = zap.New(logs)
	for i := range int64(4) {
		db := open(t, o)
		must(t, db.Write(batchOf(1+i*100, 100)))
		must(t, db.Flush(t.Context()))
		if i%2 == 0 {
			must(t, db.Abandon())
		} else {
			must(t, db.Close(t.Context()))
		}
	}
	if n := lines.FilterMessageSnippet("copied").Len(); n > 0 {
		t.Errorf("the database is checked %d times", n)
	}
}

// TestPersistWaitsForCopy checks that nothing changes the database file while another process copies it.
func TestPersistWaitsForCopy(t *testing.T) {
	o := testOptions(t)
	var copying atomic.Bool
	asked := make(chan struct{}, 100)
	o.BeingCopied = func() bool {
		select {
		case asked <- struct{}{}:
		default:
		}
		return copying.Load()
	}
	db := open(t, o)
	must(t, db.Write(batchOf(1, 1000)))
	_, err := db.Persist(t.Context())
	must(t, err)
	copying.Store(true)
	before, err := os.ReadFile(o.Path)
	must(t, err)
	must(t, db.Write(batchOf(1001, 1000)))
	must(t, db.Flush(t.Context()))
	for len(asked) > 0 {
		<-asked
	}
	persisted := make(chan uint64, 1)
	go func() {
		applied, err := db.Persist(t.Context())
		if err != nil {
			t.Error(err)
		}
		persisted <- applied
	}()
	for range 3 {
		<-asked
	}
	if now, err := os.ReadFile(o.Path); err != nil || !bytes.Equal(now, before) || len(persisted) > 0 {
		t.Errorf("the database file has changed, or Persist has returned: %v", err)
	}
	copying.Store(false)
	if applied := <-persisted; applied != 2000 {
		t.Errorf("entry %d is durable", applied)
	}
}

// TestCopyDuringCheckpoint copies the files while a checkpoint changes the database file, and rows are written before
// the copy has reached the -wal file. A second Persist is already queued when the copy begins, and must wait for it.
func TestCopyDuringCheckpoint(t *testing.T) {
	for _, mode := range []string{"light", "full"} {
		t.Run(mode, func(t *testing.T) { copyDuringCheckpoint(t, mode) })
	}
}

func copyDuringCheckpoint(t *testing.T, mode string) {
	o := rareCheckpoints(t)
	clock := clockwork.NewFakeClock() // in full mode, a checkpoint is due each second
	o.Clock = clock
	var copying, pause, paused atomic.Bool
	o.BeingCopied = copying.Load
	resumed, resume := context.WithCancel(t.Context())
	defer resume()
	o.afterStep = func(s step) {
		if (s == stepSaved || s == stepSealed) && pause.Load() {
			paused.Store(true)
			<-resumed.Done()
		}
	}
	db := open(t, o)
	persisted := make(chan error, 2)
	persist := func() {
		_, err := db.Persist(t.Context())
		persisted <- err
	}
	must(t, db.Write(batchOf(1, 1000)))
	must(t, db.Sync(t.Context()))
	must(t, db.Write(batchOf(1001, 1000)))
	if mode == "full" {
		snapshot, err := db.Copy(t.Context())
		must(t, err)
		must(t, db.Sync(t.Context())) // can't empty the -wal file
		must(t, snapshot.Close())
	}
	must(t, db.Write(batchOf(2001, 1000)))

	pause.Store(true)
	go persist()
	eventually(t, "the checkpoint begins", paused.Load)
	go persist()
	eventually(t, "the second checkpoint is queued", func() bool {
		db.mu.Lock()
		defer db.mu.Unlock()
		return len(db.requests) > 0
	})
	copying.Store(true)
	early, err := os.ReadFile(o.Path)
	must(t, err)
	resume()
	must(t, <-persisted)
	must(t, db.do(t.Context(), func() error { return nil })) // the writer has seen the second request
	must(t, db.Write(batchOf(3001, 10)))
	must(t, db.Flush(t.Context()))
	files := contentsOf(t, o.Path)
	copy(files[""], early[:len(early)/2])

	copying.Store(false)
	eventually(t, "the second Persist returns", func() bool {
		clock.Advance(putOff)
		return len(persisted) > 0
	})
	must(t, <-persisted)
	o = testOptions(t)
	putFiles(t, o.Path, files)
	if got := verify(t, open(t, o), none); got != 3010 {
		t.Errorf("applied index %d", got)
	}
}

// TestNoUndoFileAfterCopy checks that the checkpoint after a long copy, which writes all that was put off, does not
// save the pages that it overwrites.
func TestNoUndoFileAfterCopy(t *testing.T) {
	o := testOptions(t)
	o.CheckpointBytes = 100_000
	var copying atomic.Bool
	var steps []step
	o.BeingCopied = copying.Load
	o.afterStep = func(s step) { steps = append(steps, s) }
	db := open(t, o)
	copying.Store(true)
	must(t, db.Write(batchOf(1, 1000)))
	must(t, db.Flush(t.Context()))
	copying.Store(false)
	_, err := db.Persist(t.Context())
	must(t, err)
	must(t, db.do(t.Context(), func() error {
		if !db.checkpoints.light || slices.Contains(steps, stepSaved) {
			t.Errorf("after the steps %v, light mode: %v", steps, db.checkpoints.light)
		}
		return nil
	}))
}

// TestBuiltInPlace moves a built database with its folder, and then replaces another database by it. It is known to be
// whole each time, so nothing reads it again.
func TestBuiltInPlace(t *testing.T) {
	o := testOptions(t)
	folder := filepath.Join(filepath.Dir(o.Path), "unfinished")
	must(t, os.Mkdir(folder, 0o700))
	built := o
	built.Path = filepath.Join(folder, "built.db")
	must(t, Build(t.Context(), built, func(b *Builder) error { return b.Add(Row{Revision: 2, Key: []byte("key"), Value: []byte{}}) }))
	must(t, os.Rename(folder, folder+"-moved"))
	built.Path = filepath.Join(folder+"-moved", "built.db")
	if !inPlace(built.Path) {
		t.Error("a database that was just built counts as a copy")
	}
	must(t, Replace(o.Path, built.Path))
	if !inPlace(o.Path) {
		t.Error("a database that was just built counts as a copy in the place of another")
	}
	if left, err := os.ReadDir(folder + "-moved"); err != nil || len(left) > 0 {
		t.Errorf("%v is left, %v", left, err)
	}
}
