// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.uber.org/zap"

	"keelson.io/keelson/internal/space"
	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/past"
)

// Prepare creates the directory of the store's file, and makes the file from the store of an etcd that has used
// the directory. If a crash interrupted the installation of a received snapshot, it finishes the installation. It
// warns, as etcd does, if other users may enter the directory.
func (d Dir) Prepare(ctx context.Context, clock clockwork.Clock, logger *zap.Logger) error {
	for _, dir := range []string{d.Data, d.WAL} {
		if !fileutil.Exist(dir) {
			continue // it will be created with the right mode
		}
		if err := fileutil.CheckDirPermission(dir, fileutil.PrivateDirMode); err != nil {
			logger.Warn("check file permission", zap.Error(err))
		}
	}
	if err := os.MkdirAll(d.Snap(), 0o700); err != nil {
		return err
	}
	if err := d.makeRoom(ctx, logger); err != nil {
		return err
	}
	if err := d.TakeOver(ctx, clock, logger); err != nil {
		return err
	}
	index, found, err := disk.NewestSnapshot(d.WAL)
	if err != nil || !found {
		return err
	}
	err = sqlstore.FinishRestore(ctx, d.StoreOptions(clock, logger), d.received(index), index)
	if err != nil || fileutil.Exist(d.Store()) {
		return err
	}
	// The store is lost. If the WAL can't replace it, the server must not begin another one: that would delete the
	// history of objects, which still belongs to the lost store.
	_, err = disk.ReadExtent(d.WAL, 0)
	return d.NameStore(err)
}

// makeRoom deletes the spare snapshot, and then the history of objects, if the disk is too full to open the store.
func (d Dir) makeRoom(ctx context.Context, logger *zap.Logger) error {
	free, err := space.Free(d.Snap())
	if err != nil || free >= space.For(0).Start {
		return err
	}
	if d.hasUnneededSpare(ctx) {
		logger.Warn("the disk is full; deleting the spare snapshot", zap.String("path", d.Spare()))
		if d.RemoveSpare() == nil {
			return d.makeRoom(ctx, logger)
		}
	}
	history := sqlstore.HistoryPath(d.Store())
	logger.Warn("the disk is full; deleting the object history, if there is any, so that the store can be opened",
		zap.String("path", history), zap.Int64("free-bytes", free))
	return past.Remove(history)
}

// NameStore adds the path of the store's file, and what to do, to errors about a gap between the WAL and the store. The
// WAL does not know that path.
func (d Dir) NameStore(err error) error {
	if errors.As(err, new(*disk.GapError)) || errors.As(err, new(*raftlog.StateAheadError)) {
		return fmt.Errorf("%s: %w. If files were moved, put back the store that belongs to the WAL in %s, "+
			"or set --wal-dir to the directory that the member used before", d.Store(), err, d.WAL)
	}
	return err
}
