// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/past"
)

// Stage is for a store that must be made before its cluster is known. fn gets a path in an empty directory on the
// disk of d, which must be empty or missing. It writes a store there, and calls Found with MoveStore. A killed call
// leaves what a killed Create leaves. Errors: fn's, and as for Create.
func (d Dir) Stage(fn func(path string) error) (err error) {
	if err := d.checkEmpty(); err != nil {
		return err
	}
	stage := filepath.Join(d.Data, unfinished, "stage")
	lock, err := disk.LockDir(stage)
	if err != nil {
		return err
	}
	defer func() {
		err = errors.Join(err, os.RemoveAll(stage), lock.Release())
		// What a killed Create has left there stays for the next one.
		if left := os.Remove(filepath.Dir(stage)); !errors.Is(left, fs.ErrNotExist) && !errors.Is(left, syscall.ENOTEMPTY) {
			err = errors.Join(err, left)
		}
	}()
	folder := filepath.Join(stage, "store")
	if err := errors.Join(os.RemoveAll(folder), os.Mkdir(folder, 0o700)); err != nil {
		return err
	}
	return fn(filepath.Join(folder, "keelson.db"))
}

// MoveStore moves a closed store within a disk, for Found. Its history of objects comes along, and stays valid in the
// new cluster.
func MoveStore(ctx context.Context, from, to string) error {
	history := sqlstore.HistoryPath(from)
	if err := past.Disown(ctx, history); err != nil {
		return err
	}
	moved := sqlstore.HistoryPath(to)
	for _, paths := range [][2]string{{past.Dir(history), past.Dir(moved)}, {history, moved}} {
		if err := rename(paths[0], paths[1]); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return rename(from, to)
}
