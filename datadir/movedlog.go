// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"keelson.io/keelson/raftlog/disk"
)

// A log outside of the data directory gets its place before the rest of the member. If Create is killed in between, the
// next call must remove this log, and never that of another member. So Create first notes which log it will move. The
// note is among the member's files: the rename that completes the member takes it away from where Create looks.

// movedLog returns the path of the note. It is a symbolic link to no file, because a link is complete or missing after
// a crash.
func (d Dir) movedLog() string {
	return filepath.Join(New(filepath.Join(d.Data, unfinished), "").member(), noteName)
}

const noteName = "moved-log"

// moveLog moves a log to its place. The directory there stays: it may be a mount point, or a link to another disk. The
// first segment has everything, because the log's only large save is its last.
func (d Dir) moveLog(from string) error {
	note, err := d.describeLog(from)
	if err == nil {
		err = os.Symlink(note, d.movedLog())
	}
	if err == nil {
		err = syncDir(filepath.Dir(d.movedLog()))
	}
	if err != nil {
		return fmt.Errorf("datadir: %w", err)
	}
	return rename(filepath.Join(from, disk.FirstSegment), filepath.Join(d.WAL, disk.FirstSegment))
}

// describeLog returns the place of d's log, and what the log in dir keeps when it is moved. The number alone does not
// do, because new file systems begin with the same ones.
func (d Dir) describeLog(dir string) (string, error) {
	place, err := filepath.Abs(d.WAL)
	if err != nil {
		return "", err
	}
	info, err := os.Stat(filepath.Join(dir, disk.FirstSegment))
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%s, inode %d, changed at %d", place, info.Sys().(*syscall.Stat_t).Ino, info.ModTime().UnixNano()), nil
}

// hasMovedLog says whether the log is one that Create has moved for a member that it has not completed.
func (d Dir) hasMovedLog() bool {
	noted, err := os.Readlink(d.movedLog())
	if err != nil {
		return false
	}
	there, err := d.describeLog(d.WAL)
	return err == nil && there == noted
}

// removeMovedLog removes such a log, and the note.
func (d Dir) removeMovedLog() error {
	if d.hasMovedLog() {
		if err := os.Remove(filepath.Join(d.WAL, disk.FirstSegment)); err != nil {
			return fmt.Errorf("datadir: %w", err)
		}
	}
	if err := os.Remove(d.movedLog()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("datadir: %w", err)
	}
	return nil
}
