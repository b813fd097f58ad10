// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package forgetfs

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// cuts is the number of simulated power losses. It is large enough for all possible outcomes.
const cuts = 40

// mountDisk mounts an empty disk for a test.
func mountDisk(t *testing.T, opts Options) (*Disk, string) {
	t.Helper()
	dir := t.TempDir()
	return Mount(t, dir, opts), dir
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func syncPath(t *testing.T, path string) {
	t.Helper()
	f, err := os.Open(path)
	must(t, err)
	must(t, errors.Join(f.Sync(), f.Close()))
}

// listNames returns the sorted names in a directory.
func listNames(t *testing.T, dir string) string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	must(t, err)
	var all []string
	for _, e := range entries {
		all = append(all, e.Name())
	}
	return strings.Join(all, " ")
}

// TestSyncedSurvives checks that synced data survives, and that a later write to a synced sector leaves either the old
// or the new content.
func TestSyncedSurvives(t *testing.T) {
	for _, pages := range []bool{false, true} {
		opts := Options{Pages: pages}
		disk, dir := mountDisk(t, opts)
		path := filepath.Join(dir, "file")
		old, fresh := bytes.Repeat([]byte("o"), 5*pageBytes+100), bytes.Repeat([]byte("n"), 5*pageBytes+100)
		mixed := 0
		for range cuts {
			must(t, os.WriteFile(path, old, 0o600))
			syncPath(t, path)
			syncPath(t, dir)
			must(t, disk.Cut(opts))
			got, err := os.ReadFile(path)
			must(t, err)
			if !bytes.Equal(got, old) {
				t.Fatal("a synced file has changed")
			}
			f, err := os.OpenFile(path, os.O_RDWR, 0)
			must(t, err)
			_, err = f.WriteAt(fresh, 0)
			must(t, errors.Join(err, f.Close()))
			must(t, disk.Cut(opts))
			got, err = os.ReadFile(path)
			must(t, err)
			mixed += wantUnits(t, got, pages)
		}
		if mixed == 0 {
			t.Error("no cut has torn a write")
		}
	}
}

// wantUnits checks that each sector or page is completely old or completely new. It returns 1 if both occur.
func wantUnits(t *testing.T, data []byte, pages bool) int {
	t.Helper()
	unit := sectorBytes
	if pages {
		unit = pageBytes
	}
	seen := map[byte]bool{}
	for chunk := range slices.Chunk(data, unit) {
		if len(bytes.Trim(chunk, string(chunk[:1]))) > 0 || !strings.Contains("on", string(chunk[:1])) {
			t.Fatalf("a unit of %d bytes is torn: %q", unit, chunk)
		}
		seen[chunk[0]] = true
	}
	return len(seen) - 1
}

// TestCopiedMount cuts the power while a process has a copy of the mount, as each process does that starts in a mount
// namespace of its own.
func TestCopiedMount(t *testing.T) {
	disk, dir := mountDisk(t, Options{})
	other := exec.CommandContext(t.Context(), "sleep", "60")
	other.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	must(t, other.Start())
	t.Cleanup(func() { _ = other.Wait() }) // the error is the kill at the end of the test
	path := filepath.Join(dir, "file")
	must(t, os.WriteFile(path, []byte("synced"), 0o600))
	syncPath(t, path)
	must(t, disk.Cut(Options{}))
	got, err := os.ReadFile(path)
	if err != nil || string(got) != "synced" {
		t.Errorf("%q, %v", got, err)
	}
}

// TestHeldFile cuts the power while another process has a file of the disk. Nothing that it writes may arrive.
func TestHeldFile(t *testing.T) {
	disk, dir := mountDisk(t, Options{})
	path := filepath.Join(dir, "file")
	must(t, os.WriteFile(path, []byte("synced"), 0o600))
	syncPath(t, path)
	other := exec.CommandContext(t.Context(), "sh", "-c", `exec 3>>"$1"; echo; read -r _; echo late >&3`, "sh", path)
	input, err := other.StdinPipe()
	must(t, err)
	output, err := other.StdoutPipe()
	must(t, err)
	must(t, other.Start())
	_, err = output.Read(make([]byte, 1)) // the file is open
	must(t, err)
	err = errors.Join(disk.Cut(Options{}), input.Close())
	_ = other.Wait() // its write may fail
	must(t, err)
	got, err := os.ReadFile(path)
	if err != nil || string(got) != "synced" {
		t.Errorf("%q, %v", got, err)
	}
}

// TestTruncation checks that a truncation survives completely or not at all.
func TestTruncation(t *testing.T) {
	disk, dir := mountDisk(t, Options{})
	path := filepath.Join(dir, "file")
	data := bytes.Repeat([]byte("o"), 8*pageBytes)
	seen := map[int]int{}
	for range cuts {
		must(t, os.WriteFile(path, data, 0o600))
		syncPath(t, path)
		syncPath(t, dir)
		must(t, os.Truncate(path, 100))
		must(t, os.Truncate(path, int64(len(data))))
		must(t, disk.Cut(Options{}))
		got, err := os.ReadFile(path)
		must(t, err)
		left := bytes.Count(got, []byte("o"))
		if left != len(data) && left != 100 {
			t.Fatalf("%d of %d bytes are left after a truncation to 100", left, len(data))
		}
		seen[left]++
	}
	if len(seen) != 2 {
		t.Errorf("bytes left, and how often: %v, want both 100 and all", seen)
	}
}

// TestNames creates, renames and removes files without a sync of the directory.
func TestNames(t *testing.T) {
	journaled := []string{"gone", "a gone", "b gone", "b c gone", "b c"}
	unordered := append([]string{"a", "b", "a c", "a c gone", "c gone", "c", ""}, journaled...)
	for order, want := range map[Order][]string{Journaled: journaled, Unordered: unordered} {
		opts := Options{Names: order}
		disk, dir := mountDisk(t, opts)
		seen := map[string]bool{}
		for range 4 * cuts {
			for _, name := range []string{"a", "b", "c"} {
				must(t, os.RemoveAll(filepath.Join(dir, name)))
			}
			must(t, os.WriteFile(filepath.Join(dir, "gone"), nil, 0o600))
			syncPath(t, dir)
			must(t, os.WriteFile(filepath.Join(dir, "a"), nil, 0o600))
			must(t, os.Rename(filepath.Join(dir, "a"), filepath.Join(dir, "b")))
			must(t, os.WriteFile(filepath.Join(dir, "c"), nil, 0o600))
			must(t, os.Remove(filepath.Join(dir, "gone")))
			must(t, disk.Cut(opts))
			got := listNames(t, dir)
			if !slices.Contains(want, got) {
				t.Fatalf("order %d leaves %q, want one of %q", order, got, want)
			}
			seen[got] = true
		}
		if len(seen) != len(want) {
			t.Errorf("order %d has left %v only, want all of %q", order, seen, want)
		}
	}
}

// TestSyncOfFile checks that a sync of a file makes its name durable in the mode Journaled.
func TestSyncOfFile(t *testing.T) {
	for _, order := range []Order{Journaled, Unordered} {
		opts := Options{Names: order}
		disk, dir := mountDisk(t, opts)
		lost := 0
		for i := range cuts {
			name := fmt.Sprintf("folder-%d", i)
			must(t, os.Mkdir(filepath.Join(dir, name), 0o700))
			path := filepath.Join(dir, name, "file")
			must(t, os.WriteFile(path, nil, 0o600))
			syncPath(t, path)
			must(t, disk.Cut(opts))
			if _, err := os.Stat(path); err != nil {
				lost++
			}
		}
		if (lost == 0) != (order == Journaled) {
			t.Errorf("order %d: %d of %d files are lost", order, lost, cuts)
		}
	}
}

// TestFailedWrite checks that exactly one sync fails, and that the data can be read from the cache until the loss of
// power.
func TestFailedWrite(t *testing.T) {
	disk, dir := mountDisk(t, Options{})
	path := filepath.Join(dir, "file.log")
	must(t, os.WriteFile(path, []byte("old"), 0o600))
	syncPath(t, path)
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	must(t, err)
	disk.FailWrite(".log")
	_, err = f.WriteAt([]byte("new"), 0)
	must(t, err)
	if err := f.Sync(); !errors.Is(err, syscall.EIO) {
		t.Errorf("the sync after a failed write says %v, want EIO", err)
	}
	must(t, errors.Join(f.Sync(), f.Close()))
	if got, err := os.ReadFile(path); err != nil || string(got) != "new" {
		t.Errorf("before the cut: %q (%v), want what was written", got, err)
	}
	must(t, disk.Cut(Options{}))
	if got, err := os.ReadFile(path); err != nil || string(got) != "old" {
		t.Errorf("after the cut: %q (%v), want what was synced", got, err)
	}
}
