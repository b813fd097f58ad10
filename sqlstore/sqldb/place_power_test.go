// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"keelson.io/keelson/test/forgetfs"
)

// TestPlaceSurvivesPowerLoss cuts the power right after a start has made a new place file. The old file or the new one
// is whole, so the next start needs no complete check.
func TestPlaceSurvivesPowerLoss(t *testing.T) {
	dir := t.TempDir()
	drive := forgetfs.Mount(t, dir, forgetfs.Options{})
	// An empty file stands for the database, because this process must not map files of a disk that it serves.
	path := filepath.Join(dir, "keelson.db")
	must(t, errors.Join(os.WriteFile(path, nil, 0o600), notePlace(path), syncDir(dir)))
	for cut := range 12 {
		must(t, notePlace(path))
		if cut%2 == 0 {
			must(t, syncDir(dir)) // the new name survives for certain
		}
		must(t, drive.Cut(forgetfs.Options{}))
		if !inPlace(path) {
			content, err := os.ReadFile(placePath(path))
			t.Fatalf("after cut %d the database counts as a copy: the place file has %q, error %v", cut, content, err)
		}
	}
}
