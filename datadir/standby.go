// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.uber.org/zap"

	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/past"
	"keelson.io/keelson/sqlstore/sqldb"
)

// A standby keeps its files in the subdirectory "standby" of a data directory. In place of the subdirectory "member",
// it has a file of that name. So no server starts there: not even an etcd or an earlier release, which know
// nothing of standbys and would begin an empty cluster.

const standbyNote = "This directory is a standby, and this file keeps servers from starting on it.\n" +
	"'keelsonctl snapshot promote' makes it a member.\n"

// Standby returns the directory for the files of a standby.
func (d Dir) Standby() string { return filepath.Join(d.Data, "standby") }

// IsStandby reports whether MakeStandby has begun in d, and Promote has not come to its end.
func (d Dir) IsStandby() bool {
	files, _ := os.ReadDir(d.member()) // it is a file or missing
	return len(files) == 0 && fileutil.Exist(d.Standby())
}

// MakeStandby makes a standby of a directory that is empty, missing or a standby. Errors: ErrNotEmpty, and those of
// writing.
func (d Dir) MakeStandby() error {
	if !d.IsStandby() {
		if err := New(d.Data, "").checkEmpty(); err != nil {
			return err
		}
	}
	if info, err := os.Lstat(d.member()); err == nil && info.Mode().IsRegular() && d.IsStandby() {
		return nil
	}
	if err := os.MkdirAll(d.Standby(), fileutil.PrivateDirMode); err != nil {
		return fmt.Errorf("datadir: %w", err)
	}
	if err := errors.Join(syncDir(d.Data), syncDir(filepath.Dir(filepath.Clean(d.Data)))); err != nil && !errors.Is(err, fs.ErrPermission) {
		return err
	}
	if err := d.unblock(); err != nil { // a refused start leaves an empty directory
		return err
	}
	if err := os.WriteFile(d.member(), []byte(standbyNote), fileutil.PrivateFileMode); err != nil {
		return fmt.Errorf("datadir: %w", err)
	}
	return syncDir(d.Data)
}

// unblock removes the file or the empty directory that has the name "member".
func (d Dir) unblock() error {
	if err := os.Remove(d.member()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("datadir: %w", err)
	}
	return nil
}

// checkNoStandby returns an error if d is a standby.
func (d Dir) checkNoStandby() error {
	if !d.IsStandby() {
		return nil
	}
	return fmt.Errorf("the data directory %[1]s is a standby, so no server can start on it. "+
		"To turn it into a member, run 'keelsonctl snapshot promote LOCATION --data-dir %[1]s'", d.Data)
}

// CheckLogFree returns ErrNotEmpty if the directory of the WAL, which is elsewhere, has files that Promote has not put
// there.
func (d Dir) CheckLogFree() error {
	if d.WAL == New(d.Data, "").WAL || d.hasMovedLog() {
		return nil
	}
	return checkEmpty(d.WAL, disk.Unfinished, "lost+found")
}

// Promote makes the standby in d a member of a new cluster. from is a directory below Standby that has the store. The
// store is changed where it is and is not copied, so the time does not depend on its size. No error removes it: a call
// that failed or was killed can be repeated, and raises the revision once more. The caller keeps other processes away,
// and then calls FinishPromotion.
func (d Dir) Promote(ctx context.Context, from Dir, f Founding, logger *zap.Logger) error {
	if err := d.CheckLogFree(); err != nil {
		return err
	}
	state, err := f.state()
	if err != nil {
		return err
	}
	snapshot, err := SnapshotOf(&state, logger)
	if err != nil {
		return err
	}
	if history := sqlstore.HistoryPath(from.Store()); past.Disown(ctx, history) != nil && ctx.Err() == nil {
		if err := past.Remove(history); err != nil { // the store does not depend on it
			return err
		}
	}
	options := sqldb.Options{Path: from.Store(), Clock: clockwork.NewRealClock()}
	if err := sqldb.Amend(ctx, options, func(b *sqldb.Builder, old *sqldb.State) error { return f.amend(b, old, &state) }); err != nil {
		return err
	}
	if err := d.placeLog(from, &Start{Identity: f.Identity, Snapshot: snapshot}, logger); err != nil {
		return err
	}
	if err := errors.Join(syncDir(from.Snap()), syncDir(from.member())); err != nil {
		return err
	}
	if err := d.unblock(); err != nil {
		return err
	}
	return rename(from.member(), d.member())
}

// placeLog writes the first WAL of the member in from, in place of what an earlier call has left.
func (d Dir) placeLog(from Dir, s *Start, logger *zap.Logger) error {
	elsewhere := d.WAL != New(d.Data, "").WAL
	err := errors.Join(d.removeMovedLog(), os.RemoveAll(from.WAL))
	if elsewhere {
		from.WAL = filepath.Join(d.WAL, disk.Unfinished)
		err = errors.Join(err, os.RemoveAll(from.WAL), os.MkdirAll(filepath.Dir(d.movedLog()), fileutil.PrivateDirMode))
	}
	if err != nil {
		return fmt.Errorf("datadir: %w", err)
	}
	if err := s.writeLog(from, logger); err != nil || !elsewhere {
		return err
	}
	if err := errors.Join(syncDir(d.Data), syncDir(filepath.Join(d.Data, unfinished))); err != nil {
		return err
	}
	if err := d.moveLog(from.WAL); err != nil {
		return err
	}
	return os.RemoveAll(from.WAL)
}

// FinishPromotion removes what the standby has left beside the new member, and gives the member's files to their user.
func (d Dir) FinishPromotion() error {
	if d.IsStandby() {
		return fmt.Errorf("cannot finish the promotion, because the data directory %s is still a standby", d.Data)
	}
	return errors.Join(os.RemoveAll(filepath.Join(d.Data, unfinished)), os.RemoveAll(d.Standby()), syncDir(d.Data), d.Own())
}
