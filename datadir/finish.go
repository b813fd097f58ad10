// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"go.uber.org/zap"

	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore/sqldb"
)

// SetAside durably moves etcd's store, if there is one, to OldBackend. It is for a keelson that has written to the WAL,
// and has not acknowledged the write yet. From then on the file lacks writes, so a job that copies it as a backup must
// fail. Before that write, the file keeps its name, so that etcd can simply start again after a failed takeover.
func (d Dir) SetAside(logger *zap.Logger) error {
	err := os.Rename(d.Backend(), d.OldBackend())
	switch {
	case err == nil:
		logger.Info("renamed etcd's old store, because keelson does not update it", zap.String("path", d.OldBackend()))
	case !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("cannot rename etcd's old store, which a backup job could mistake for current data: %w. "+
			"Move %s out of the data directory, and retry", err, d.Backend())
	}
	return syncDir(d.Snap()) // also without the file, because an earlier process may have crashed just after the rename
}

// Finish removes etcd's store, which a take-over leaves, and returns its size in bytes: 0 if there is none. keelson may
// run meanwhile, since it does not use the file after the take-over. Errors: ErrNoStore, boltfile.ErrInUse if an etcd
// runs, disk.ErrHeld during a take-over or a GiveBack, ErrNewer, and those of OpenStopped.
func (d Dir) Finish(ctx context.Context) (bytes int64, err error) {
	return d.finish(ctx, os.Remove)
}

// CanFinish returns what Finish would return, and changes nothing.
func (d Dir) CanFinish(ctx context.Context) (bytes int64, err error) {
	return d.finish(ctx, func(string) error { return nil })
}

func (d Dir) finish(ctx context.Context, remove func(path string) error) (bytes int64, err error) {
	stores, err := disk.LockStores(d.Data)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	defer func() { err = errors.Join(err, stores.Release()) }()
	if _, err := os.Stat(d.Store()); errors.Is(err, fs.ErrNotExist) {
		return 0, fmt.Errorf("%s: %w", d.Data, ErrNoStore)
	}
	if err := d.checkFinish(ctx); err != nil {
		return 0, err
	}
	for _, path := range []string{d.Backend(), d.OldBackend()} { // in this order, because SetAside may run meanwhile
		info, err := os.Stat(path)
		if err == nil {
			err = remove(path)
		}
		switch {
		case err == nil:
			bytes += info.Size()
		case !errors.Is(err, fs.ErrNotExist):
			return bytes, fmt.Errorf("datadir: %w", err)
		}
	}
	return bytes, syncDir(d.Snap())
}

// checkFinish returns an error unless keelson's store is current, and the log continues it.
func (d Dir) checkFinish(ctx context.Context) error {
	if _, err := os.Stat(d.Backend()); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var kind Kind
	s, err := d.OpenStopped(ctx, "")
	if errors.Is(err, disk.ErrHeld) {
		kind, err = d.currentWhileRunning(ctx)
	} else if err == nil {
		if kind, err = s.Kind, s.Close(); kind == Keelson {
			err = errors.Join(s.LogErr, err)
		}
	}
	if err == nil && kind == Etcd {
		err = fmt.Errorf("%s: %w. Start keelson on the data directory first, and wait until it serves requests", d.Backend(), ErrNewer)
	}
	return err
}

// currentWhileRunning judges keelson's store as of its last checkpoint. That is not older than the last take-over,
// unless keelson is still taking over.
func (d Dir) currentWhileRunning(ctx context.Context) (Kind, error) {
	v, err := d.current(ctx, func() (ownStore, error) { return readAlone(ctx, d.Store()) })
	if errors.Is(err, sqldb.ErrCorrupt) {
		err = fmt.Errorf("cannot read keelson's store, possibly because keelson is writing to it right now: %w. Retry the command", err)
	}
	return v.kind, err
}
