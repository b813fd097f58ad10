// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package copywatch_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"keelson.io/keelson/server/copywatch"
)

// holdOpen has another process keep a file open for reading, until the result is called.
func holdOpen(t *testing.T, path string) (end func()) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", `exec 3<"$1"; echo; read -r _ || true`, "sh", path)
	in, err := cmd.StdinPipe()
	check(t, err)
	out, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	_, err = out.Read(make([]byte, 1))
	check(t, err)
	return func() {
		check(t, in.Close())
		check(t, cmd.Wait())
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// activeFor moves the clock by seconds, and returns in how many of them there is a copy.
func (f *files) activeFor(seconds int) (active int) {
	for range seconds {
		if f.watch.Active() {
			active++
		}
		f.now.Add(int64(time.Second))
	}
	return active
}

// ownOpen opens a file as the member does.
func ownOpen(t *testing.T, path string) *os.File {
	t.Helper()
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	check(t, err)
	t.Cleanup(func() { _ = file.Close() })
	return file
}

// TestSlowCopy wants a copy to last as long as any file is open, also beside a quick reader and this process.
func TestSlowCopy(t *testing.T) {
	f := watched(t)
	for _, path := range []string{f.store, f.store + "-wal", f.store + "-history", filepath.Join(f.log, "1.wal")} {
		ownOpen(t, path)
		f.settle(t)
		f.activeFor(1)
		end := holdOpen(t, path)
		f.watch.Active() // reads the event, which the kernel would merge with the next one
		holdOpen(t, path)()
		if active := f.activeFor(300); active != 300 {
			t.Errorf("%s is open for 300 s, and the copy lasts %d s", path, active)
		}
		if age := f.watch.Age(); age != 300*time.Second {
			t.Errorf("%s is open for 300 s, and the copy is %s old", path, age)
		}
		end()
		if active := f.activeFor(60); active < 4 || active > 5 {
			t.Errorf("the copy lasts %d s after %s was closed", active, path)
		}
	}
}

// TestCopyOfTheHistory reads a file of the history, whose directory is made after the start, and then made again.
func TestCopyOfTheHistory(t *testing.T) {
	f := watched(t)
	dir := f.options().HistoryDir
	for range 2 {
		check(t, os.RemoveAll(dir))
		write(t, filepath.Join(dir, "1.zst"))
		f.settle(t)
		f.activeFor(1)
		end := holdOpen(t, filepath.Join(dir, "1.zst"))
		if active := f.activeFor(60); active != 60 {
			t.Errorf("the file is open for 60 s, and the copy lasts %d s", active)
		}
		end()
		if active := f.activeFor(60); active < 4 || active > 5 {
			t.Errorf("the copy lasts %d s after the file was closed", active)
		}
	}
}

// TestOwnReads wants an announced read to be no copy, and to hide none.
func TestOwnReads(t *testing.T) {
	f := watched(t)
	segment := filepath.Join(f.log, "1.wal")
	activeAfterReads := func(seconds int) (active int) {
		for range seconds {
			file, err := os.Open(segment)
			check(t, err)
			f.watch.ClosingSegment(segment)
			check(t, file.Close())
			active += f.activeFor(1)
		}
		return active
	}
	if active := activeAfterReads(60); active != 0 {
		t.Errorf("own reads are a copy for %d s", active)
	}
	end := holdOpen(t, segment)
	f.watch.Active() // reads the event, which the kernel would merge with the next one
	if active := activeAfterReads(60); active != 60 {
		t.Errorf("another process has the segment open for 60 s, and the copy lasts %d s", active)
	}
	end()
	f.activeFor(60)
	holdOpen(t, segment)()
	if active := activeAfterReads(60); active != 5 {
		t.Errorf("a quick read by another process is a copy for %d s", active)
	}
}

// TestFileStaysOpen wants a file that is never closed to count once, and a later copy to count again.
func TestFileStaysOpen(t *testing.T) {
	f := watched(t)
	defer holdOpen(t, f.store)()
	if active := f.activeFor(3600); active < 600 || active > 610 {
		t.Errorf("the copy lasts %d s", active)
	}
	defer holdOpen(t, f.store)()
	if active := f.activeFor(60); active != 60 {
		t.Errorf("the next copy lasts %d s of 60", active)
	}
}

// TestOwnFiles does what a member does with its files, through a link to their folder. None of it is a copy, and none
// of it hides one.
func TestOwnFiles(t *testing.T) {
	f := &files{dir: t.TempDir()}
	f.now.Store(1e18)
	link := filepath.Join(t.TempDir(), "link")
	check(t, os.Symlink(f.dir, link))
	f.store = filepath.Join(link, "snap", "keelson.db")
	f.log = filepath.Join(link, "wal")
	write(t, f.store+"-wal")
	block := filepath.Join(f.options().HistoryDir, "1.zst")
	write(t, block)
	write(t, filepath.Join(f.log, "0.tmp"))
	ownOpen(t, f.store)
	var err error
	f.watch, err = copywatch.New(f.options())
	check(t, err)
	defer func() { check(t, f.watch.Close()) }()
	for name, do := range map[string]func(){
		"checkpoint": func() {
			_, err := os.ReadFile(f.store + "-wal")
			check(t, err)
		},
		"a read of the history": func() { check(t, ownOpen(t, block).Close()) },
		"a count while the history's directory is open": func() {
			dir, err := os.Open(f.options().HistoryDir)
			check(t, err)
			check(t, ownOpen(t, f.store).Close())
			f.activeFor(3)
			check(t, dir.Close())
		},
		"connections": func() {
			var conns []*os.File
			for range 20 {
				conns = append(conns, ownOpen(t, f.store))
			}
			for _, c := range conns[5:] {
				check(t, c.Close())
			}
		},
		"new segment": func() {
			ownOpen(t, filepath.Join(f.log, "0.tmp"))
			f.settle(t)
		},
		"temporary file": func() { check(t, os.Remove(ownOpen(t, f.store+"-temporary").Name())) },
		"restore":        func() { check(t, os.Rename(ownOpen(t, f.store+"-restore").Name(), f.store)) },
	} {
		do()
		f.activeFor(10) // a count beside an event may be wrong once
		if active := f.activeFor(60); active > 0 {
			t.Errorf("%s: a copy of %d s", name, active)
		}
		end := holdOpen(t, f.store)
		if active := f.activeFor(60); active != 60 {
			t.Errorf("after %s: a copy of 60 s lasts %d s", name, active)
		}
		end()
		f.activeFor(10)
	}
}
