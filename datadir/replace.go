// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.uber.org/zap"

	"keelson.io/keelson/raftlog/disk"
)

// KeptName returns the name of the directory with a member's files from before an event, such as "restore".
func KeptName(event string, at time.Time) string {
	return disk.KeptPrefix + event + "-" + at.UTC().Format("20060102T150405.000Z")
}

// hasOwnWAL reports whether the member has --wal-dir.
func (d Dir) hasOwnWAL() bool { return d.WAL != New(d.Data, "").WAL }

// Kept returns the directories of the files that Keep has moved under a name.
func (d Dir) Kept(name string) Dir {
	if d.hasOwnWAL() {
		return New(filepath.Join(d.Data, name), filepath.Join(d.WAL, name))
	}
	return New(filepath.Join(d.Data, name), "")
}

// AllKept returns the directories of all files from before a restore, a recovery or a join.
func (d Dir) AllKept() (all []Dir) {
	files, _ := os.ReadDir(d.Data) // whoever uses the directory reports that it can't be read
	for _, f := range files {
		if f.IsDir() && strings.HasPrefix(f.Name(), disk.KeptPrefix) {
			all = append(all, d.Kept(f.Name()))
		}
	}
	return all
}

// Keep moves the member's files to Kept(name), so that another member can be made in d. They stay on their disks, and
// d may be a mount point. The directory is made even if d is empty, because it tells PutBack that Keep has run. A
// killed call can be repeated, or undone by PutBack. The caller keeps servers from starting meanwhile. Errors:
// disk.ErrHeld, and those of the file system.
func (d Dir) Keep(name string) error {
	folder := d.Kept(name).Data
	if fileutil.Exist(folder) {
		return nil
	}
	if d.hasMember() {
		lock, err := disk.LockDir(d.Data)
		if err != nil {
			return err
		}
		defer func() { _ = lock.Release() }() // nothing was written to it
	}
	above := filepath.Dir(filepath.Clean(d.Data)) // the member's user must be able to enter it
	if err := errors.Join(os.MkdirAll(above, 0o755), os.MkdirAll(folder+moving, 0o700), syncDir(d.Data)); err != nil {
		return err
	}
	if d.hasMember() {
		if err := rename(d.member(), New(folder+moving, "").member()); err != nil {
			return err
		}
	}
	if d.hasOwnWAL() {
		if err := moveFiles(d.WAL, d.Kept(name).WAL, name, isKeptOfLog); err != nil {
			return err
		}
	}
	return rename(folder+moving, folder)
}

// isKeptOfLog is isOfLog without the directory in which a WAL is built.
func isKeptOfLog(file string) bool { return isOfLog(file) && file != disk.Unfinished }

// PutBack undoes Keep(name), also one that was killed. It deletes no member: one that was made in d meanwhile is kept
// under the name unused. A killed call can be repeated. Errors: as of Keep.
func (d Dir) PutBack(name, unused string) error {
	folder := d.Kept(name).Data
	if fileutil.Exist(folder) {
		if err := errors.Join(d.Keep(unused), os.RemoveAll(filepath.Join(d.Data, unfinished))); err != nil {
			return err
		}
		if err := rename(folder, folder+moving); err != nil {
			return err
		}
	}
	if !fileutil.Exist(folder + moving) {
		return nil
	}
	if d.hasOwnWAL() {
		log := d.Kept(name).WAL
		if err := moveFiles(log, d.WAL, name, isKeptOfLog); err != nil {
			return err
		}
		if err := os.Remove(log); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("datadir: %w", err)
		}
	}
	if old := New(folder+moving, "").member(); fileutil.Exist(old) {
		if err := rename(old, d.member()); err != nil {
			return err
		}
	}
	return errors.Join(os.Remove(folder+moving), syncDir(d.Data))
}

// RemoveKeptIfEmpty removes the directory of Kept(name) if Keep has found no file, and reports whether files are kept.
func (d Dir) RemoveKeptIfEmpty(name string) (kept bool) {
	folder := d.Kept(name).Data
	_ = syscall.Rmdir(folder) // it fails if the directory has files
	return fileutil.Exist(folder)
}

// CreateJoining makes a member without entries in d, which must be empty or missing. A cluster has just added it, and
// sends it all data. It starts with any --initial-cluster and --initial-cluster-state, as every member with a WAL does.
func (d Dir) CreateJoining(id disk.Identity) error {
	if err := d.checkEmpty(); err != nil {
		return err
	}
	return d.log(zap.NewNop()).Create(id, nil)
}
