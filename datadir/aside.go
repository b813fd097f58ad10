// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"keelson.io/keelson/raftlog/disk"
)

// A corrupt member is moved file by file, because each of its directories may be a mount point or a link. No file is
// copied, so the move needs no room. Its directory has the suffix moving until it has all files: a part of a WAL must
// never be started.
const moving = ".moving"

// MoveAside moves the member's files into a new subdirectory of the data directory, and returns its path. That is a
// data directory itself. Files on another disk go into a subdirectory of the same name there. After a crash, FinishMove
// moves the rest. Errors: disk.ErrHeld, and those of the file system.
func (d Dir) MoveAside(now time.Time) (string, error) {
	lock, err := disk.LockDir(d.Data)
	if err != nil {
		return "", err
	}
	folder := filepath.Join(d.Data, disk.AsidePrefix+now.UTC().Format("20060102T150405.000Z"))
	if err = os.Mkdir(folder+moving, 0o700); err == nil {
		err = syncDir(d.Data)
	}
	if err == nil {
		err = d.moveInto(folder)
	}
	return folder, errors.Join(err, lock.Release())
}

// FinishMove completes a MoveAside that was interrupted, if there is one.
func (d Dir) FinishMove() error {
	for _, path := range asideIn(d.Data) {
		folder, unfinished := strings.CutSuffix(path, moving)
		if !unfinished {
			continue
		}
		lock, err := disk.LockDir(d.Data)
		if err != nil {
			return err
		}
		if err := errors.Join(d.moveInto(folder), lock.Release()); err != nil {
			return err
		}
	}
	return nil
}

// MovedAside returns the directories that MoveAside has made, the oldest of each directory first.
func (d Dir) MovedAside() []string {
	return slices.Compact(slices.Concat(asideIn(d.Data), asideIn(d.Snap()), asideIn(d.WAL)))
}

func asideIn(dir string) []string {
	files, _ := os.ReadDir(dir) // the start reports a directory that can't be read
	var all []string
	for _, f := range files {
		if f.IsDir() && strings.HasPrefix(f.Name(), disk.AsidePrefix) {
			all = append(all, filepath.Join(dir, f.Name()))
		}
	}
	return all
}

// moveInto moves the store first, and the newest segment last. So a server that knows nothing of the move finds a whole
// WAL or a gap, and never a WAL without its end.
func (d Dir) moveInto(folder string) error {
	to := New(folder+moving, "")
	name := filepath.Base(folder)
	ofStore := func(file string) bool { return file != "lost+found" && !strings.HasPrefix(file, disk.AsidePrefix) }
	err := moveFiles(d.Snap(), to.Snap(), name, ofStore)
	if err == nil {
		err = moveFiles(d.WAL, to.WAL, name, isOfLog)
	}
	if err == nil {
		err = rename(folder+moving, folder)
	}
	if err != nil {
		return fmt.Errorf("cannot move the corrupt files in %s aside: %w", d.Data, err)
	}
	return nil
}

// isOfLog tells the files of a WAL from others that a person keeps in --wal-dir.
func isOfLog(file string) bool {
	return slices.Contains([]string{".wal", ".tmp", ".broken", ".spare"}, filepath.Ext(file))
}

// moveFiles moves the chosen files of a directory in the order of their names. If to is on another disk, they go to the
// directory beside, in from.
func moveFiles(from, to, beside string, chosen func(file string) bool) error {
	files, err := os.ReadDir(from)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, f := range files {
		if !chosen(f.Name()) {
			continue
		}
		err := moveFile(from, to, f.Name())
		if errors.Is(err, syscall.EXDEV) {
			err = moveFile(from, filepath.Join(from, beside), f.Name())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func moveFile(from, to, file string) error {
	if _, err := os.Stat(to); err != nil {
		if err := os.MkdirAll(to, 0o700); err != nil {
			return err
		}
		if err := errors.Join(syncDir(filepath.Dir(to)), syncDir(filepath.Dir(filepath.Dir(to)))); err != nil {
			return err
		}
	}
	return rename(filepath.Join(from, file), filepath.Join(to, file))
}
