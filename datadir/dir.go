// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"errors"
	"io/fs"
	"math"
	"path/filepath"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.uber.org/zap"

	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/past"
	"keelson.io/keelson/sqlstore/sqldb"
)

// Dir names the directories of one member.
type Dir struct {
	// Data is the member's --data-dir, WAL the directory of its write-ahead log.
	Data, WAL string
}

// New returns the directories of a member with the values of --data-dir and --wal-dir. The second may be empty: the log
// is then in the data directory.
func New(dataDir, walDir string) Dir {
	if walDir == "" {
		walDir = filepath.Join(dataDir, "member", "wal")
	}
	return Dir{Data: dataDir, WAL: walDir}
}

// Snap returns the directory of .snap files, received snapshots, and stores.
func (d Dir) Snap() string { return filepath.Join(d.Data, "member", "snap") }

// Store returns the path of keelson's SQLite file.
func (d Dir) Store() string { return filepath.Join(d.Snap(), "keelson.db") }

// HistoryDir has the blocks of the object history.
func (d Dir) HistoryDir() string { return past.Dir(sqlstore.HistoryPath(d.Store())) }

// Served returns the path of the file that says when the member has served. It may be missing.
func (d Dir) Served() string { return filepath.Join(d.Snap(), "keelson.served") }

// Rivals returns the path of the file with the other clusters that a waiting member has seen. It may be missing.
func (d Dir) Rivals() string { return filepath.Join(d.Snap(), "keelson.rivals") }

// Backups returns the path of the file in which a member remembers its backups. It may be missing.
func (d Dir) Backups() string { return filepath.Join(d.Snap(), "keelson.backups") }

// Backend returns the path of etcd's bbolt file.
func (d Dir) Backend() string { return filepath.Join(d.Snap(), "db") }

// OldBackend returns the path to which SetAside moves etcd's file. No server reads it.
func (d Dir) OldBackend() string { return d.Backend() + ".old" }

// FindBackend returns OldBackend if etcd's file has only that name, and Backend otherwise.
func (d Dir) FindBackend() string {
	if !fileutil.Exist(d.Backend()) && fileutil.Exist(d.OldBackend()) {
		return d.OldBackend()
	}
	return d.Backend()
}

// StoreOptions returns the options with which keelson's store must be opened. The store may be a copy, and ahead of the
// log.
func (d Dir) StoreOptions(clock clockwork.Clock, logger *zap.Logger) sqldb.Options {
	return sqldb.Options{Path: d.Store(), Clock: clock, Logger: logger, LastEntry: d.lastEntry}
}

// lastEntry returns the index of the last entry in the log, or false if there is no log.
func (d Dir) lastEntry() (index uint64, ok bool, err error) {
	extent, err := disk.ReadExtent(d.WAL, math.MaxUint64)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, false, nil
	}
	return extent.Last, err == nil, err
}
