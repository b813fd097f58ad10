// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"keelson.io/keelson/raftlog/disk"
)

// scratchPrefix begins the name of each directory of a scratch.
const scratchPrefix = "keelson-reader-"

// scratch is a private directory for copies of a store, which hold Secrets. It is created at its first use, and locked
// until it is removed. The next scratch in the same parent removes that of a process that was killed.
type scratch struct {
	parent string
	dir    *os.File
	files  int
}

// file returns a path at which there is no file.
func (s *scratch) file() (string, error) {
	if s.dir == nil {
		parent := cmp.Or(s.parent, os.TempDir())
		sweep(parent)
		path, err := os.MkdirTemp(parent, scratchPrefix)
		if err != nil {
			return "", err
		}
		if s.dir, err = lockDirectory(path, syscall.LOCK_EX); err != nil {
			return "", errors.Join(err, os.Remove(path))
		}
	}
	s.files++
	return filepath.Join(s.dir.Name(), fmt.Sprintf("copy-%d.db", s.files)), nil
}

func (s *scratch) remove() error {
	if s.dir == nil {
		return nil
	}
	return errors.Join(os.RemoveAll(s.dir.Name()), s.dir.Close())
}

// sweep removes this user's directories of a scratch that no process holds. It leaves empty ones, which may be about to
// be locked. After an error, the next call tries again.
func sweep(parent string) {
	all, _ := os.ReadDir(parent)
	for _, entry := range all {
		if !entry.IsDir() || !strings.HasPrefix(entry.Name(), scratchPrefix) {
			continue
		}
		path := filepath.Join(parent, entry.Name())
		info, err := entry.Info()
		if files, _ := os.ReadDir(path); err != nil || len(files) == 0 || int(ownerOf(info).Uid) != os.Geteuid() {
			continue
		}
		if dir, err := lockDirectory(path, syscall.LOCK_EX); err == nil {
			_ = (&scratch{dir: dir}).remove()
		}
	}
}

// lockDirectory locks a directory until the result is closed. Unlike disk.LockDir, it creates and syncs nothing.
// Errors: disk.ErrHeld, and those of the file system.
func lockDirectory(path string, how int) (*os.File, error) {
	dir, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	if err = syscall.Flock(int(dir.Fd()), how|syscall.LOCK_NB); errors.Is(err, syscall.EWOULDBLOCK) {
		err = disk.ErrHeld
	}
	if err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	return dir, nil
}
