// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"keelson.io/keelson/raftlog/disk"
)

// TestOwn has directories of root beside the data directory of another user. They may only become the user's if root
// has made a member there.
func TestOwn(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can make files for other users")
	}
	const user = 65534
	link := func(to, path string, owner int) error {
		return errors.Join(os.Symlink(to, path), os.Lchown(path, owner, owner))
	}
	for name, test := range map[string]struct {
		file  string                        // in root's directory dir
		place func(d Dir, dir string) error // puts dir where the member's files are
		given bool
	}{
		"a new member's log":           {disk.FirstSegment, func(d Dir, dir string) error { return os.Rename(dir, d.WAL) }, true},
		"a log behind root's link":     {disk.FirstSegment, func(d Dir, dir string) error { return link(dir, d.WAL, 0) }, true},
		"a log behind the user's link": {disk.FirstSegment, func(d Dir, dir string) error { return link(dir, d.WAL, user) }, false},
		"no log":                       {"status", func(d Dir, dir string) error { return os.Rename(dir, d.WAL) }, false},
		"a new member":                 {"snap", func(d Dir, dir string) error { return os.Rename(dir, d.member()) }, true},
		"a member that the user links": {"snap", func(d Dir, dir string) error { return link(dir, d.member(), user) }, false},
		"a member that root links":     {"snap", func(d Dir, dir string) error { return link(dir, d.member(), 0) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			parent := t.TempDir()
			d, dir := New(filepath.Join(parent, "data"), filepath.Join(parent, "wal")), filepath.Join(parent, "root")
			path := filepath.Join(dir, test.file)
			if err := errors.Join(os.Mkdir(d.Data, 0o700), os.Chown(d.Data, user, user), os.Mkdir(dir, 0o700),
				os.WriteFile(path, nil, 0o600)); err != nil {
				t.Fatal(err)
			}
			file, err := os.Open(path)
			if err != nil {
				t.Fatal(err)
			}
			defer file.Close()
			if err := test.place(d, dir); err != nil {
				t.Fatal(err)
			}
			d.WAL += "/" // as shells complete it
			if err := d.Own(); err != nil && test.given {
				t.Error(err)
			}
			info, err := file.Stat()
			if err != nil {
				t.Fatal(err)
			}
			if uid := info.Sys().(*syscall.Stat_t).Uid; (uid == user) != test.given {
				t.Errorf("the file belongs to user %d", uid)
			}
		})
	}
}

// TestOwnDuringExchange has a user who exchanges a link to a directory of root's and a file of root's all the time.
func TestOwnDuringExchange(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can make files for other users")
	}
	const user = 65534
	d, foreign := New(t.TempDir(), ""), t.TempDir()
	other := filepath.Join(d.Data, "other")
	if err := errors.Join(os.Chown(d.Data, user, user), os.WriteFile(other, nil, 0o600),
		os.Symlink(foreign, d.member()), os.Lchown(d.member(), user, user)); err != nil {
		t.Fatal(err)
	}
	stop, stopped := make(chan struct{}), make(chan error)
	go func() {
		for {
			select {
			case <-stop:
				stopped <- nil
				return
			default:
			}
			if err := unix.Renameat2(unix.AT_FDCWD, d.member(), unix.AT_FDCWD, other, unix.RENAME_EXCHANGE); err != nil {
				stopped <- err
				return
			}
		}
	}()
	for range 5000 {
		_ = d.Own() // it may find anything
		info, err := os.Stat(foreign)
		if err != nil {
			t.Fatal(err)
		}
		if uid := ownerOf(info).Uid; uid != 0 {
			t.Errorf("the directory belongs to user %d", uid)
			break
		}
	}
	close(stop)
	if err := <-stopped; err != nil {
		t.Fatal(err)
	}
}
