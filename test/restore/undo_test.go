// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"keelson.io/keelson/test/harness"
)

// TestUndoRestoreWithoutArchive returns to the data from before a restore. No timeline shows the restored cluster.
func TestUndoRestoreWithoutArchive(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Keelson, harness.Options{})
	place, before := t.TempDir(), filepath.Join(t.TempDir(), "before")
	harness.Members{s}.Age(t, place)
	putAt(t, s, "unsaved")
	s.Kill()
	must(t, os.Rename(s.DataDir(), before))
	mustCtl(t, "snapshot", "restore", place, "--at=latest", "--alone", "--data-dir", s.DataDir(),
		"--name", s.Name(), "--initial-advertise-peer-urls", s.PeerURL())
	s.Restart()
	saved(t, s, place)
	seen := putAt(t, s, "since")
	wantNoRecover(t, "of a stopped member", before, "--above", s.DataDir())
	s.Stop()

	wantNoRecover(t, fmt.Sprintf("up to rev:%d (20", seen), before, "--above", s.DataDir())
	wantNoRecover(t, "of a stopped member", before, "--above", filepath.Join(place, "missing"))
	wantNoRecover(t, "must be between", before, "--above", "99999999999999999999")
	for name, flags := range map[string][]string{
		"directory": {"--lose-stored-writes", "--above", s.DataDir()},
		"number":    {"--above", fmt.Sprint(seen)},
		"snapshot":  {"--lose-stored-writes", place},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "data")
			must(t, os.CopyFS(dir, os.DirFS(before)))
			wantRecover(t, "is now the only one", dir, flags...)
			wantRecover(t, "nothing was changed", dir, flags...)
			back := harness.Start(t, harness.Keelson, harness.Options{Name: s.Name(), DataDir: dir})
			if revision := wantKey(t, back, "unsaved"); revision <= seen {
				t.Errorf("the store continues at %d, and clients have seen %d", revision, seen)
			}
		})
	}
}
