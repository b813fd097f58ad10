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

// Own gives the files that root has made in the member's directories to the user that the directories belong to. The
// server runs as this user, and could not open them. Own does nothing for others than root.
func (d Dir) Own() error {
	if os.Geteuid() != 0 {
		return nil
	}
	for _, path := range []string{d.member(), d.WAL} {
		if err := d.own(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("cannot change the owner of the files in %s: %w", path, err)
		}
	}
	return nil
}

// own gives the files of root below path to the user of this directory. If the directory is root's too, root has made
// it for a new member, and the files go to the user of the data directory. The user may change the directory meanwhile:
// nothing outside of it, and no file with a second name, may become the user's.
func (d Dir) own(path string) (err error) {
	root, err := os.OpenRoot(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, root.Close()) }()
	info, err := root.Stat(".")
	if err != nil {
		return err
	}
	if ownerOf(info).Uid == 0 {
		if err := d.isNew(path, root, info); err != nil {
			return err
		}
		if info, err = os.Stat(d.Data); err != nil {
			return err
		}
	}
	user := ownerOf(info)
	if user.Uid == 0 {
		return nil
	}
	return fs.WalkDir(root.FS(), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		if s := ownerOf(info); s.Uid != 0 || !info.IsDir() && (!info.Mode().IsRegular() || s.Nlink > 1) {
			return nil
		}
		return root.Lchown(name, int(user.Uid), int(user.Gid))
	})
}

// isNew returns an error unless root has made the directory, which was opened at path, for a new member.
func (d Dir) isNew(path string, root *os.Root, opened fs.FileInfo) error {
	there, err := os.Lstat(filepath.Clean(path)) // with a slash at the end, it would follow a link
	if err != nil {
		return err
	}
	linked := false
	if path != d.member() {
		// Root may have linked the log to another disk. But the path may also be a mistake, and hold no log.
		if _, err := root.Stat(disk.FirstSegment); err != nil {
			return err
		}
		linked = there.Mode().Type() == fs.ModeSymlink && ownerOf(there).Uid == 0
	}
	// The user may have replaced a link since it was opened, but can't move a directory of root's to path.
	if !linked && !os.SameFile(opened, there) {
		return errors.New("the path is a link to a directory that root owns. If the link is intended, " +
			"chown that directory to the user that the member runs as")
	}
	return nil
}

func ownerOf(info fs.FileInfo) *syscall.Stat_t { return info.Sys().(*syscall.Stat_t) }
