// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"keelson.io/keelson/sqlstore/sqldb"
)

// Dir returns the directory that has the blocks of the catalogue at a path.
func Dir(path string) string { return path + "-blocks" }

// files are the endings of SQLite's files.
var files = []string{"", "-wal", "-shm"}

// Remove deletes the history at a path, if there is one. It must not be open.
func Remove(path string) error {
	errs := []error{os.RemoveAll(Dir(path))}
	for _, ending := range files {
		if err := os.Remove(path + ending); !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// Copy copies a history that is not open, for a reader. Like a member, it follows no link. Errors: those of the files,
// such as fs.ErrNotExist if there is no catalogue.
func Copy(ctx context.Context, from, to string) error {
	if err := sqldb.CopyFiles(ctx, from, to); err != nil {
		return err
	}
	names, err := Names(from)
	if err != nil {
		return err
	}
	if err := os.Mkdir(Dir(to), 0o700); err != nil {
		return err
	}
	for _, name := range names {
		if err := sqldb.CopyFile(ctx, filepath.Join(Dir(from), name), filepath.Join(Dir(to), name)); err != nil {
			return err
		}
	}
	return nil
}

// Names returns the names of the files in the Dir of a history that are worth copying. A link counts as missing.
func Names(path string) (names []string, _ error) {
	sizes, err := fileSizes(path)
	if errors.Is(err, errLink) {
		return nil, nil
	}
	for name, size := range sizes {
		if size > 0 {
			names = append(names, name)
		}
	}
	return names, err
}

// inDir runs fn in the directory of a history. If root opens the store of another user, a link may lead to any file of
// root's, so fn can't leave the directory. Errors: fn's, and fs.ErrNotExist if there is no directory.
func inDir(path string, fn func(dir *os.Root) error) error {
	found, err := os.Lstat(Dir(path))
	if err != nil {
		return err
	}
	if !found.IsDir() {
		return errLink
	}
	dir, err := os.OpenRoot(Dir(path))
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }() // fn closes the files that it writes
	opened, err := dir.Stat(".")
	if err != nil {
		return err
	}
	if !os.SameFile(found, opened) {
		return errLink
	}
	return fn(dir)
}

// fileSizes returns the size of everything in the directory of a history, by name. Only regular files have a size.
func fileSizes(path string) (map[string]int64, error) {
	sizes := map[string]int64{}
	err := inDir(path, func(dir *os.Root) error {
		entries, err := fs.ReadDir(dir.FS(), ".")
		for _, entry := range entries {
			info, err := entry.Info()
			if err != nil {
				return err
			}
			sizes[entry.Name()] = 0
			if info.Mode().IsRegular() {
				sizes[entry.Name()] = info.Size()
			}
		}
		return err
	})
	if errors.Is(err, fs.ErrNotExist) && len(sizes) == 0 {
		return sizes, nil
	}
	return sizes, err
}
