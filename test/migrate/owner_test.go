// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"keelson.io/keelson/test/harness"
)

// TestOwner migrates a member there and back as root. Its server runs as another user, who must own each file, but not
// what the user has linked to.
func TestOwner(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("only root can make files for other users")
	}
	ctx := limited(t)
	wal, copied := filepath.Join(t.TempDir(), "wal"), t.TempDir()
	s := harness.Start(t, harness.Etcd, harness.Options{Args: []string{"--wal-dir=" + wal}})
	s.Stop()
	const user = 65534
	for _, dir := range []string{s.DataDir(), wal, copied} {
		eachFile(t, dir, func(path string, _ uint32) {
			if err := os.Lchown(path, user, user); err != nil {
				t.Fatal(err)
			}
		})
	}
	foreign := filepath.Join(filepath.Dir(wal), "foreign")
	if err := os.WriteFile(foreign, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for link, create := range map[string]func(old, link string) error{"hard": os.Link, "soft": os.Symlink} {
		if err := create(foreign, filepath.Join(s.DataDir(), "member", link)); err != nil {
			t.Fatal(err)
		}
	}

	for _, args := range [][]string{{"run"}, {"verify"}, {"undo", "--etcd-version=3.7"}, {"run", "--to=" + copied}} {
		keelsonctl(ctx, t, append([]string{"migrate"}, append(args, "--from="+s.DataDir(), "--wal-dir="+wal)...)...)
		for _, dir := range []string{s.DataDir(), wal, copied} {
			eachFile(t, dir, func(path string, uid uint32) {
				if linked := filepath.Base(path) == "hard" || filepath.Base(path) == "soft"; (uid == user) == linked {
					t.Errorf("after %s, %s belongs to user %d", args, path, uid)
				}
			})
		}
	}
}

// eachFile calls fn with the owner of a directory and of each file in it.
func eachFile(t *testing.T, dir string, fn func(path string, uid uint32)) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			fn(path, info.Sys().(*syscall.Stat_t).Uid)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
