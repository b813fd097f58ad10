// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/raftlog/disk"
)

// scratch names copies of a store in a fsutil.Scratch, which it creates at its first use.
type scratch struct {
	parent string
	dir    *fsutil.Scratch
	files  int
}

// file returns a path at which there is no file.
func (s *scratch) file() (path string, err error) {
	if s.dir == nil {
		if s.dir, err = fsutil.NewScratch(s.parent); err != nil {
			return "", err
		}
	}
	s.files++
	return filepath.Join(s.dir.Dir(), fmt.Sprintf("copy-%d.db", s.files)), nil
}

func (s *scratch) remove() error { return s.dir.Remove() }

// lockMember locks the files of a stopped member. Its error is that of a server's lock, disk.ErrHeld.
func (d Dir) lockMember(mode fsutil.Mode) (*os.File, error) {
	if _, err := os.Stat(d.Data); err != nil {
		return nil, err
	}
	lock, err := fsutil.Lock(d.member(), mode)
	if errors.Is(err, fsutil.ErrLocked) {
		err = disk.ErrHeld
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, d.noMember()
	case err != nil:
		return nil, fmt.Errorf("data directory %s: %w", d.Data, err)
	}
	return lock, nil
}
