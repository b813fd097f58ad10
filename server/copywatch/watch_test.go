// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package copywatch_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"keelson.io/keelson/server/copywatch"
)

// files are a database, a .snap file and a segment, and a clock that a test moves.
type files struct {
	dir, store, log string
	now             atomic.Int64
	watch           *copywatch.Watch
}

func watched(t *testing.T) *files {
	t.Helper()
	f := &files{dir: t.TempDir()}
	f.store, f.log = filepath.Join(f.dir, "snap", "keelson.db"), filepath.Join(f.dir, "wal")
	f.now.Store(1e18)
	for _, name := range []string{f.store, filepath.Join(f.dir, "snap", "1.snap"), filepath.Join(f.log, "1.wal"), filepath.Join(f.log, "0.tmp")} {
		write(t, name)
	}
	w, err := copywatch.New(f.options())
	if err != nil {
		t.Fatal(err)
	}
	f.watch = w
	t.Cleanup(func() {
		if err := w.Close(); err != nil {
			t.Error(err)
		}
	})
	return f
}

func (f *files) options() copywatch.Options {
	now := func() time.Time { return time.Unix(0, f.now.Load()) }
	return copywatch.Options{Store: f.store, HistoryDir: f.store + "-history-blocks", LogDir: f.log, Now: now}
}

func write(t *testing.T, path string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte("content"), 0o600); err != nil {
		t.Fatal(err)
	}
}

// settle returns when the watch has handled all earlier events: it then gives a renamed segment's old name back.
func (f *files) settle(t *testing.T) {
	t.Helper()
	prepared := filepath.Join(f.log, "0.tmp")
	if err := os.Rename(prepared, filepath.Join(f.log, "2.wal")); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(time.Minute); ; <-time.After(time.Millisecond) {
		if _, err := os.Stat(prepared); err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal("a prepared segment that got its name leaves no file under the old one")
		}
	}
}

// TestCopies wants copies of either folder to be noticed, and to be over some time after the last read.
func TestCopies(t *testing.T) {
	f := watched(t)
	f.settle(t)
	if f.watch.Active() {
		t.Fatal("there is a copy before anything is read")
	}
	for _, part := range []string{"snap", "wal", "snap/keelson.db", "snap/1.snap", "wal/1.wal"} {
		out, err := exec.Command("cp", "-r", filepath.Join(f.dir, part), filepath.Join(t.TempDir(), "copy")).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		f.settle(t)
		if !f.watch.Active() {
			t.Errorf("the copy of %s is not noticed", part)
		}
		if f.now.Add(int64(time.Minute)); f.watch.Active() {
			t.Errorf("the copy of %s does not end", part)
		}
	}
}

// TestOtherFilesAreNoCopy reads what a member has beside its store and its log, and reads itself.
func TestOtherFilesAreNoCopy(t *testing.T) {
	for _, name := range []string{"tmp-snapshot-1", "0000000000000001.snap.db", "keelson.backups"} {
		f := watched(t)
		path := filepath.Join(f.dir, "snap", name)
		write(t, path)
		if _, err := os.ReadFile(path); err != nil {
			t.Fatal(err)
		}
		f.settle(t)
		if f.watch.Active() {
			t.Errorf("a read of %s counts as a copy", name)
		}
	}
}

// TestEndlessCopy wants a process that never stops reading not to put off the member's work for good.
func TestEndlessCopy(t *testing.T) {
	f := watched(t)
	active := 0
	const seconds = 3600
	for range seconds / 2 {
		if _, err := os.ReadFile(f.store); err != nil {
			t.Fatal(err)
		}
		f.settle(t)
		if f.watch.Active() {
			active++
		}
		f.now.Add(int64(2 * time.Second))
	}
	if paused := seconds/2 - active; paused < 5 || paused > 50 {
		t.Errorf("the copy pauses in %d of %d steps", paused, seconds/2)
	}
}

// TestClockSetBack wants a copy to end although the machine's clock was set back, and the next one to be noticed.
func TestClockSetBack(t *testing.T) {
	f := watched(t)
	read := func() {
		t.Helper()
		if _, err := os.ReadFile(f.store); err != nil {
			t.Fatal(err)
		}
		f.settle(t)
		if !f.watch.Active() {
			t.Error("a copy is not noticed")
		}
	}
	read()
	if f.now.Add(-int64(24 * time.Hour)); f.watch.Active() {
		t.Error("the copy lasts until the clock is where it was")
	}
	read()
	if f.now.Add(int64(time.Minute)); f.watch.Active() {
		t.Error("the copy after the clock was set back does not end")
	}
}
