// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// tinyDisk mounts a file system of the given size, or skips the test.
func tinyDisk(t *testing.T, size string) string {
	t.Helper()
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size="+size); err != nil {
		t.Skipf("cannot mount a small file system, which needs root: %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Errorf("unmount: %v", err)
		}
	})
	return dir
}

// hog fills the file system of dir up to a few free bytes.
func hog(t *testing.T, dir string, leave uint64) (release func()) {
	t.Helper()
	path := filepath.Join(dir, "hog")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		t.Fatal(err)
	}
	if free := s.Bavail * uint64(s.Bsize); free > leave {
		// The log may use some of the space at the same time.
		if _, err := f.Write(make([]byte, free-leave)); err != nil && !errors.Is(err, syscall.ENOSPC) {
			t.Fatal(err)
		}
	}
	return func() {
		if err := errors.Join(f.Close(), os.Remove(path)); err != nil {
			t.Error(err)
		}
	}
}

// TestTornLogOnAFullDisk opens a log with a torn end when there is no space for a copy of the torn file.
func TestTornLogOnAFullDisk(t *testing.T) {
	smallSegments(t, 64<<10)
	dir := tinyDisk(t, "1m")
	w, _ := mustOpen(t, dir, 0)
	saves(state(1, 0), []*raftpb.Entry{entry(1, nil)})(t, w)
	saves(state(1, 1), []*raftpb.Entry{entry(2, bytes.Repeat([]byte{1}, 4096))})(t, w)
	mustClose(t, w)
	path, content, used := lastSegment(t, dir)
	clear(content[used-2048:])
	write(t, path, content)
	defer hog(t, dir, 0)()
	w, rec := mustOpen(t, dir, 0)
	mustClose(t, w)
	if len(entriesIn(t, rec)) != 1 {
		t.Errorf("the log has %d entries", len(entriesIn(t, rec)))
	}
	if _, err := os.Stat(path + ".broken"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a part of a copy takes space: %v", err)
	}
}

// On a full disk, saves fail and their incomplete writes are removed. When there is space, saves succeed again. At the
// end, all successful saves are in the log.
func TestFullDisk(t *testing.T) {
	smallSegments(t, 64<<10)
	dir := tinyDisk(t, "1m")
	w, _ := mustOpen(t, dir, 0)
	w.opts.MaxWALs = 0
	rng := rand.New(rand.NewPCG(6, 0))
	var want []*raftpb.Entry
	failures := 0
	for round := range 6 {
		release := hog(t, dir, uint64(rng.IntN(3))*4096)
		for failed := false; !failed; {
			next := uint64(len(want) + 1)
			batch := []*raftpb.Entry{entry(next, randomData(rng)), entry(next+1, make([]byte, 9000))}
			hs := state(1+uint64(round), next-1)
			err := w.Save(hs, batch)
			for attempt := 0; err != nil; attempt++ {
				if !errors.Is(err, ErrNotSaved) || !errors.Is(err, syscall.ENOSPC) && attempt == 0 {
					t.Fatalf("round %d: save: %v", round, err)
				}
				if attempt == 3 {
					release()
				}
				failed = true
				failures++
				if err = w.Reopen(); err == nil {
					err = w.Save(hs, batch)
				}
			}
			want = append(want, batch...)
		}
	}
	mustClose(t, w)
	if failures < 12 {
		t.Errorf("only %d saves failed", failures)
	}
	w, rec := mustOpen(t, dir, 0)
	if err := begins(entriesIn(t, rec), want); err != nil {
		t.Error(err)
	}
	if len(entriesIn(t, rec)) != len(want) || rec.HardState.GetTerm() != 6 {
		t.Errorf("%d entries of %d, state %v", len(entriesIn(t, rec)), len(want), rec.HardState)
	}
	mustClose(t, w)
}

// A snapshot that does not fit on the disk is not saved, and the log continues.
func TestFullDiskSnapshot(t *testing.T) {
	smallSegments(t, 16<<10)
	dir := tinyDisk(t, "200k")
	w, _ := mustOpen(t, dir, 0)
	want := fill(t, w, rand.New(rand.NewPCG(7, 0)), 1, 3)
	last := want[len(want)-1].GetIndex()
	s := &raftpb.Snapshot{Data: make([]byte, 50<<10), Metadata: &raftpb.SnapshotMetadata{
		Index: new(last), Term: new(uint64(1)), ConfState: &raftpb.ConfState{Voters: []uint64{testIdentity.MemberID}},
	}}
	release := hog(t, dir, 0)
	if err := w.SaveSnapshot(s); !errors.Is(err, ErrNotSaved) {
		t.Errorf("snapshot on a full disk: %v", err)
	}
	release()
	if err := w.SaveSnapshot(s); err != nil {
		t.Error(err)
	}
	mustClose(t, w)
	w, rec := mustOpen(t, dir, last)
	if rec.Snapshot.GetIndex() != last {
		t.Errorf("opened at %d, want %d", rec.Snapshot.GetIndex(), last)
	}
	mustClose(t, w)
}

// On an almost full disk, a snapshot releases all segments that are not needed after it.
func TestSegmentsOnAnAlmostFullDisk(t *testing.T) {
	const size = 16 << 10
	smallSegments(t, size)
	dir := tinyDisk(t, "1m")
	w, _ := mustOpen(t, dir, 0)
	w.opts.MaxWALs = 5
	count := func() int {
		all, err := segments(w.opts.WALDir)
		if err != nil {
			t.Fatal(err)
		}
		return len(all)
	}
	for _, full := range []bool{false, true} {
		for count() < 8 {
			next := w.saved.index + 1
			fill(t, w, rand.New(rand.NewPCG(next, 0)), next, 1)
		}
		if full {
			defer hog(t, dir, (spareSegments-1)*size)()
		}
		s := &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
			Index: new(w.saved.index), Term: new(uint64(1)), ConfState: &raftpb.ConfState{Voters: []uint64{testIdentity.MemberID}},
		}}
		if err := w.SaveSnapshot(s); err != nil {
			t.Fatal(err)
		}
		if n := count(); full && n > 2 || !full && n != w.opts.MaxWALs {
			t.Errorf("%d segments are kept; almost full: %v", n, full)
		}
	}
	mustClose(t, w)
}

// Reopen removes the records of a failed save, even if all of them can be read.
func TestReopenDropsUnsaved(t *testing.T) {
	smallSegments(t, 64<<10)
	dir := t.TempDir()
	w, _ := mustOpen(t, dir, 0)
	want := fill(t, w, rand.New(rand.NewPCG(8, 0)), 1, 4)
	saved := w.saved
	next := uint64(len(want) + 1)
	fill(t, w, rand.New(rand.NewPCG(8, 1)), next, 2)
	if err := w.Save(state(2, next), nil); err != nil {
		t.Fatal(err)
	}
	// The last three saves count as failed.
	w.saved, w.broken = saved, true
	if err := w.Save(nil, nil); !errors.Is(err, ErrNotSaved) {
		t.Errorf("save before reopening: %v", err)
	}
	if err := w.Reopen(); err != nil {
		t.Fatal(err)
	}
	more := fill(t, w, rand.New(rand.NewPCG(8, 2)), next, 1)
	mustClose(t, w)
	w, rec := mustOpen(t, dir, 0)
	if err := begins(entriesIn(t, rec), append(want, more...)); err != nil || len(entriesIn(t, rec)) != len(want)+len(more) || rec.HardState.GetTerm() != 1 {
		t.Errorf("%d entries, state %v, %v", len(entriesIn(t, rec)), rec.HardState, err)
	}
	mustClose(t, w)
}

// If saved records are missing, Reopen returns an error.
func TestReopenContradicts(t *testing.T) {
	smallSegments(t, 64<<10)
	dir := t.TempDir()
	w, _ := mustOpen(t, dir, 0)
	fill(t, w, rand.New(rand.NewPCG(9, 0)), 1, 2)
	path, before, _ := lastSegment(t, dir)
	fill(t, w, rand.New(rand.NewPCG(9, 1)), w.saved.index+1, 2)
	w.broken = true
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.Write(before); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if err := w.Reopen(); err == nil || errors.Is(err, ErrNotSaved) {
		t.Errorf("reopen without what was saved: %v, want a final error", err)
	}
	mustClose(t, w)
}

// After Reopen, the next segment begins with the state. A later start needs it there.
func TestStateSurvivesReopen(t *testing.T) {
	smallSegments(t, 4000)
	dir := t.TempDir()
	w, _ := mustOpen(t, dir, 0)
	fill(t, w, rand.New(rand.NewPCG(10, 0)), 1, 2)
	last := w.saved.index
	mustClose(t, w)
	w, _ = mustOpen(t, dir, 0)
	for i := range uint64(4) {
		if err := w.Save(nil, []*raftpb.Entry{entry(last+1+i, bytes.Repeat([]byte("x"), 3000))}); err != nil {
			t.Fatal(err)
		}
	}
	mustClose(t, w)
	_, content, _ := lastSegment(t, dir)
	found := false
	for off := int64(0); ; {
		r, end, err := frameAt(content, off)
		if err != nil || end == 0 {
			break
		}
		found = found || r.kind == recordState
		off = end
	}
	if !found {
		t.Error("the last segment has no state")
	}
}

// While the process has too many open files, no new segment can begin. Later saves succeed.
func TestTooManyOpenFiles(t *testing.T) {
	smallSegments(t, 16<<10)
	dir := t.TempDir()
	w, _ := mustOpen(t, dir, 0)
	var usual syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &usual); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: usual.Max}); err != nil {
		t.Fatal(err)
	}
	var err error
	saved := uint64(0)
	save := func() error { return w.Save(state(1, saved), []*raftpb.Entry{entry(saved+1, make([]byte, 9000))}) }
	for err = save(); err == nil && saved < 10; err = save() {
		saved++
	}
	reopened := w.Reopen()
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &usual); err != nil {
		t.Fatal(err)
	}
	if !errors.Is(err, ErrNotSaved) || !errors.Is(err, syscall.EMFILE) || !errors.Is(reopened, ErrNotSaved) {
		t.Errorf("without free descriptors: save: %v; reopen: %v", err, reopened)
	}
	if err := errors.Join(w.Reopen(), save()); err != nil {
		t.Fatal(err)
	}
	mustClose(t, w)
	w, rec := mustOpen(t, dir, 0)
	if n := uint64(len(entriesIn(t, rec))); n != saved+1 {
		t.Errorf("%d entries, want %d", n, saved+1)
	}
	mustClose(t, w)
}
