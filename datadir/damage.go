// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
)

// IsDamage says whether an error of a member means that its files are corrupt or incomplete, so that other files would
// repair it. A full disk, a read error, a lock, missing permissions, and files of another cluster or a newer release
// are no corruption. Nor are two histories that differ: a person must choose one.
func IsDamage(err error) bool {
	if errors.Is(err, syscall.EIO) {
		return false
	}
	kinds := []error{sqldb.ErrCorrupt, sqldb.ErrForeignWrite, boltfile.ErrDamaged, errAbandoned, errNoLog}
	return slices.ContainsFunc(kinds, func(kind error) bool { return errors.Is(err, kind) }) || sqldb.IsDamage(err) ||
		errors.As(err, new(*disk.CorruptError)) || errors.As(err, new(*disk.GapError)) ||
		errors.As(err, new(*raftlog.StateAheadError)) || errors.As(err, new(*raftlog.LogLostError))
}

// NeedsRepair says whether a power cut may be the cause of an error, so that a restore is its cure. Between a store and
// a WAL of different histories, a person must choose.
func NeedsRepair(err error) bool {
	if errors.Is(err, errAbandoned) {
		return false
	}
	return IsDamage(err) || errors.Is(err, errAhead) || errors.Is(err, sqldb.ErrTornCopy) || errors.Is(err, sqldb.ErrForeignFile)
}

// CheckEmpty is for a directory without a WAL. It returns an error that IsDamage if the directory has the rest of a
// member. A store without entries is what a crash leaves during the first start.
func (d Dir) CheckEmpty(ctx context.Context, clock clockwork.Clock, logger *zap.Logger) (err error) {
	usual := New(d.Data, "").WAL
	if _, found, err := disk.ReadIdentity(usual); found || err != nil {
		return fmt.Errorf("the member's write-ahead log is in %s, but the WAL directory is set to %s, which contains no WAL. "+
			"Set --wal-dir to the directory that the member last used", usual, d.WAL)
	}
	if _, err := os.Stat(d.Store()); err == nil {
		lock, err := disk.LockDir(d.Data)
		if err != nil {
			return err
		}
		state, err := sqldb.Recover(ctx, d.StoreOptions(clock, logger))
		if err = errors.Join(err, lock.Release()); err != nil {
			return err
		}
		if state.AppliedIndex > 0 {
			return fmt.Errorf("the store %s contains data, but %w in %s", d.Store(), errNoLog, d.WAL)
		}
	}
	if err := d.CheckNew(); err != nil {
		return err
	}
	for _, dir := range []string{d.Snap(), d.WAL} {
		files, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		for _, f := range files {
			isWALFile := dir == d.WAL && isOfLog(f.Name()) && f.Name() != disk.Unfinished
			if strings.HasSuffix(f.Name(), ".snap") || isWALFile {
				return fmt.Errorf("the directory %s contains the file %s from an earlier run, but %w", dir, f.Name(), errNoLog)
			}
		}
	}
	return nil
}

// Owner is what a corrupt directory still tells about its member. What it does not tell is 0.
type Owner struct {
	disk.Identity
	// Listed is any member in the store. It tells the cluster if the WAL does not.
	Listed uint64
}

// Owner reads whose the directory is, as far as the corruption allows. It changes nothing.
func (d Dir) Owner(ctx context.Context) Owner {
	if id, found, err := disk.ReadIdentity(d.WAL); found && err == nil {
		return Owner{Identity: id}
	}
	var owner Owner
	if state, err := sqldb.Inspect(ctx, d.Store()); err == nil && len(state.Members) > 0 {
		owner.Listed = state.Members[0].ID
		if id, err := types.IDFromString(state.Settings[sqldb.SettingClusterID].Text); err == nil {
			owner.ClusterID = uint64(id)
		}
	}
	return owner
}
