// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"bufio"
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/test/forgetfs"
)

var (
	saveTo    = flag.String("save-to", "", "save to the log in this folder, as a process that a test of power losses starts")
	saveFails = flag.Bool("last-save-fails", false, "with -save-to: save once more, which fails")
)

// large returns entries that fill many pages.
func large(first, last uint64) []*raftpb.Entry {
	all := entriesOf(1, first, last)
	for _, e := range all {
		e.Data = bytes.Repeat([]byte{byte(e.GetIndex())}, 9000)
	}
	return all
}

// saveMore runs in a process that TestPowerLoss starts. It prints the number of entries that the log has at the end.
func saveMore(t *testing.T, dir string) {
	w := newWAL(dir)
	w.opts.UnsafeNoFsync, w.opts.MaxWALs, w.opts.MaxSnapshots = false, 0, 0
	found := entriesIn(t, mustOpenWAL(t, w, 0))
	n := uint64(len(found))
	if err := begins(found, large(1, n)); err != nil {
		t.Fatal(err)
	}
	saves(stateAt(1, n), large(n+1, n+3))(t, w)
	takes(n+1, 1)(t, w)
	fmt.Println("entries", n+3)
	if *saveFails {
		if _, err := bufio.NewReader(os.Stdin).ReadString('\n'); err != nil {
			t.Fatal(err)
		}
		if err := w.Save(stateAt(1, n+3), large(n+4, n+6)); err == nil || errors.Is(err, ErrNotSaved) {
			t.Fatalf("a sync that failed: %v", err)
		}
	}
	mustClose(t, w)
}

// startSaving starts a process that saves entries, and returns the number of entries in the log. If the last save is to
// fail, it calls before first.
func startSaving(t *testing.T, dir string, before func()) (entries int) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	child := exec.Command(self, "-test.run=^TestPowerLoss$", "-save-to="+dir, fmt.Sprint("-last-save-fails=", before != nil))
	in, err := child.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := child.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	var said strings.Builder
	for lines := bufio.NewScanner(out); lines.Scan(); {
		fmt.Fprintln(&said, lines.Text())
		if n, _ := fmt.Sscanf(lines.Text(), "entries %d", &entries); n == 1 && before != nil {
			before()
			fmt.Fprintln(in)
		}
	}
	if err := child.Wait(); err != nil {
		t.Fatalf("%v\n%s", err, said.String())
	}
	return entries
}

// All saved entries are in the log after a loss of power. This includes entries after a failed sync: the next process
// has read the unsynced ones from the kernel's cache. It also holds if a directory has only the names that were synced.
func TestPowerLoss(t *testing.T) {
	if *saveTo != "" {
		saveMore(t, *saveTo)
		return
	}
	for name, c := range map[string]struct {
		names forgetfs.Order
		fails bool
	}{
		"after a failed sync": {names: forgetfs.Journaled, fails: true},
		"after new names":     {names: forgetfs.Unordered},
	} {
		t.Run(name, func(t *testing.T) {
			dir, options := t.TempDir(), forgetfs.Options{Names: c.names}
			disk := forgetfs.Mount(t, dir, options)
			log := filepath.Join(dir, "data", "member")
			had := 0
			for range 6 {
				if c.fails {
					startSaving(t, log, func() { disk.FailWrite(".wal") })
				}
				has := startSaving(t, log, nil)
				if has < had+3 {
					t.Fatalf("%d entries, and there were %d before the loss", has, had)
				}
				had = has
				if err := disk.Cut(options); err != nil {
					t.Fatal(err)
				}
			}
			snapshots, err := filepath.Glob(filepath.Join(log, "snap", "*.snap"))
			if err != nil || !c.fails && len(snapshots) != 6 {
				t.Errorf("%d snapshots, %v", len(snapshots), err)
			}
		})
	}
}

// A received snapshot is in the log after a loss of power. The store may already have its content, and can't be used
// with a log that ends before it.
func TestPowerLossAfterReceiving(t *testing.T) {
	if *saveTo != "" {
		w := newWAL(*saveTo)
		w.opts.UnsafeNoFsync = false
		mustOpenWAL(t, w, 0)
		saves(stateAt(1, 20), entriesOf(1, 1, 20))(t, w)
		receives(50, 1)(t, w)
		os.Exit(0) // without Close, which syncs
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	disk := forgetfs.Mount(t, dir, forgetfs.Options{})
	log := filepath.Join(dir, "member")
	out, err := exec.Command(self, "-test.run=^TestPowerLossAfterReceiving$", "-save-to="+log).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if err := disk.Cut(forgetfs.Options{}); err != nil {
		t.Fatal(err)
	}
	left := t.TempDir() // this process must not map files of a disk that it serves
	if err := os.CopyFS(left, os.DirFS(filepath.Join(log, "wal"))); err != nil {
		t.Fatal(err)
	}
	if newest, _, err := NewestSnapshot(left); err != nil || newest != 50 {
		t.Errorf("newest snapshot: %d, %v, want 50", newest, err)
	}
}

// Old copies of torn segments are deleted.
func TestTornCopiesArePurged(t *testing.T) {
	smallSegments(t, 4<<10)
	dir := t.TempDir()
	w, _ := mustOpen(t, dir, 0)
	for range 6 {
		next := w.saved.index + 1
		saves(stateAt(1, next-1), large(next, next))(t, w) // this fills a segment
		saves(stateAt(1, next), large(next+1, next+1))(t, w)
		mustClose(t, w)
		path, content, used := lastSegment(t, dir)
		write(t, path, append(content[:used:used], frameOfTorn()...))
		w, _ = mustOpen(t, dir, 0)
	}
	mustClose(t, w)
	copies, err := filepath.Glob(filepath.Join(dir, "wal", "*.broken"))
	if err != nil || len(copies) != 2 {
		t.Errorf("%d copies, %v, want 2", len(copies), err)
	}
}

// frameOfTorn is the beginning of a record whose other sectors are missing.
func frameOfTorn() []byte { return []byte{0, 16, 0, 0, 0, 0, 0, 0, 8, recordEntry} }
