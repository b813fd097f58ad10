// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// withHistoryFile returns a data directory with a store and a file of the history.
func withHistoryFile(t *testing.T) Dir {
	t.Helper()
	d := New(t.TempDir(), "")
	err := errors.Join(os.MkdirAll(d.HistoryDir(), 0o700), os.Mkdir(d.WAL, 0o700), os.WriteFile(d.Store(), []byte("rows"), 0o600),
		os.WriteFile(filepath.Join(d.HistoryDir(), "1-shared.zst"), []byte("blocks"), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func wantHistoryFile(t *testing.T, d Dir) {
	t.Helper()
	if data, err := os.ReadFile(filepath.Join(d.HistoryDir(), "1-shared.zst")); err != nil || string(data) != "blocks" {
		t.Errorf("the file of the history has %q: %v", data, err)
	}
}

func TestKeptCopyHasTheHistory(t *testing.T) {
	path, err := withHistoryFile(t).keepCopy(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	wantHistoryFile(t, New(path, ""))
}

func TestHistoryMovesWithItsStore(t *testing.T) {
	from, to := withHistoryFile(t), New(t.TempDir(), "")
	if err := errors.Join(os.MkdirAll(to.Snap(), 0o700), MoveStore(t.Context(), from.Store(), to.Store())); err != nil {
		t.Fatal(err)
	}
	wantHistoryFile(t, to)
}
