// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// eachStoreFile visits the files of all members, except for those of the WAL.
func (s *server) eachStoreFile(visit func(path string) error) error {
	for _, m := range s.places {
		if err := filepath.WalkDir(m.dataDir, func(path string, entry fs.DirEntry, err error) error {
			if path == filepath.Join(m.dataDir, "member", "wal") {
				return fs.SkipDir
			}
			if err == nil && entry.Type().IsRegular() {
				err = visit(path)
			}
			if errors.Is(err, fs.ErrNotExist) {
				return nil // removed since
			}
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}

// storeBytes is the space that the members' stores take on the disk. Holes in a file take none.
func (s *server) storeBytes() (size int64, err error) {
	err = s.eachStoreFile(func(path string) error {
		var stat unix.Stat_t
		err := unix.Stat(path, &stat)
		size += stat.Blocks * 512
		return err
	})
	return size, err
}

// dropCache has the kernel forget the pages of the members' stores. It keeps those that a process has mapped.
func (s *server) dropCache() error { return s.eachStoreFile(dropFromCache) }

func dropFromCache(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	// Dirty pages would stay.
	return errors.Join(file.Sync(), unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED), file.Close())
}

// checkSpace refuses rows whose objects may not fit below dir. A member's store and WAL take up to 1.6 times the size
// of the values. Each member counts once for each version. A single one counts at least twice, for its updates and for
// a member that joins.
func checkSpace(dir string, rows []row) error {
	var disk unix.Statfs_t
	if err := unix.Statfs(dir, &disk); err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	free := float64(disk.Bavail) * float64(disk.Bsize)
	for _, r := range rows {
		if r.objects == nil {
			continue
		}
		if needed := 1.6 * float64(r.objects.volume()) * float64(max(r.members*(r.turns+1), 2)); needed > free {
			return fmt.Errorf("%s needs %.1f GB, and %s has %.1f GB free: choose another -dir, or fewer Pods",
				r.name, needed/1e9, dir, free/1e9)
		}
	}
	return nil
}

// diskUse has the number of files below a directory, their bytes, and those of SQLite's -wal files among them.
type diskUse struct{ files, bytes, sqliteWAL int64 }

func diskUseOf(dir string) (use diskUse, err error) {
	err = filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // removed since
		}
		if err == nil && !info.IsDir() {
			use.files++
			use.bytes += info.Size()
			if strings.HasSuffix(path, "-wal") {
				use.sqliteWAL += info.Size()
			}
		}
		return err
	})
	return use, err
}
