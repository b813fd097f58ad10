// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Only the owner can read a backup. So what root stores in the directory of a member must become the member's.

// makeDir creates a directory, and those above it that are missing. Each gets the owner of its parent.
func makeDir(path string) error {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	parent := filepath.Dir(filepath.Clean(path))
	if parent != path {
		if err := makeDir(parent); err != nil {
			return err
		}
	}
	if err := os.Mkdir(path, 0o700); errors.Is(err, fs.ErrExist) {
		return nil // another member was faster
	} else if err != nil {
		return err
	}
	// The owner of the parent may have put a link there meanwhile.
	dir, err := os.OpenFile(filepath.Clean(path), os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	inheritOwner(dir, parent)
	return dir.Close()
}

// inheritOwner gives a new file the user and the group of its directory, if root has made it for another user.
func inheritOwner(file *os.File, dir string) {
	if os.Geteuid() != 0 {
		return
	}
	info, err := os.Stat(dir)
	if err != nil {
		return
	}
	if owner, known := info.Sys().(*syscall.Stat_t); known && owner.Uid != 0 {
		// NFS with root_squash refuses this. The backup is still good, and members pass over what they can't read.
		_ = file.Chown(int(owner.Uid), int(owner.Gid))
	}
}
