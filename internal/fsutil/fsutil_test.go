// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package fsutil

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestSweep checks that a new Scratch removes that of a process that has ended, and nothing else.
func TestSweep(t *testing.T) {
	parent := t.TempDir()
	fill := func() *Scratch {
		s, err := NewScratch(parent)
		check(t, err)
		check(t, os.WriteFile(filepath.Join(s.Dir(), "db"), []byte("a Secret"), 0o600))
		return s
	}
	living := fill()
	killed := fill()
	other := filepath.Join(parent, "other", "file")
	check(t, os.MkdirAll(other, 0o700))
	check(t, killed.lock.Close()) // as the kernel does
	next := fill()
	for path, want := range map[string]error{living.Dir(): nil, other: nil, killed.Dir(): fs.ErrNotExist} {
		if _, err := os.Stat(path); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", path, err, want)
		}
	}
	check(t, errors.Join(living.Remove(), next.Remove(), next.Remove()))
}

func TestLock(t *testing.T) {
	dir := t.TempDir()
	first, err := Lock(dir, Shared)
	check(t, err)
	second, err := Lock(dir, Shared)
	check(t, err)
	if _, err := Lock(dir, Exclusive); !errors.Is(err, ErrLocked) {
		t.Errorf("beside shared locks: %v", err)
	}
	check(t, errors.Join(first.Close(), second.Close()))
	only, err := Lock(dir, Exclusive)
	check(t, err)
	check(t, only.Close())
}
