// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/jonboulle/clockwork"
)

// TestRootStoresForOwner stores as root below the directory of a member's user.
func TestRootStoresForOwner(t *testing.T) {
	const user, group = 65532, 65531
	dir := t.TempDir()
	if os.Geteuid() != 0 || os.Chown(dir, user, group) != nil {
		t.Skip("needs root")
	}
	place, err := Location{Dir: filepath.Join(dir, "new", "production") + "/"}.Open(t.Context(), clockwork.NewRealClock())
	if err != nil {
		t.Fatal(err)
	}
	log := LogOf(place)
	for _, p := range []Place{log, place} {
		if err := p.Put(t.Context(), "file", strings.NewReader("text")); err != nil {
			t.Fatal(err)
		}
	}
	created := 0
	err = filepath.Walk(filepath.Join(dir, "new"), func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		created++
		if s := info.Sys().(*syscall.Stat_t); s.Uid != user || s.Gid != group || info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s belongs to %d:%d, with the mode %v", path, s.Uid, s.Gid, info.Mode())
		}
		return nil
	})
	if err != nil || created != 5 {
		t.Errorf("%d files and directories were created: %v", created, err)
	}
}
