// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"context"
	"errors"
	"math"
	"os"
	"path/filepath"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"

	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore/sqldb"
)

// Spare returns the directory of the member's spare snapshots. It may be missing.
func (d Dir) Spare() string { return filepath.Join(d.member(), disk.SpareDir) }

// RemoveSpare removes the spare snapshots, and the segments of the WAL that only they need.
func (d Dir) RemoveSpare() error {
	removed := os.RemoveAll(d.Spare()) // first, so that the WAL keeps no further segment
	_, _, err := disk.TrimPurged(d.WAL, math.MaxUint64)
	return errors.Join(removed, err)
}

// hasUnneededSpare says that there is a spare snapshot, and that the store and the WAL are sound without it.
func (d Dir) hasUnneededSpare(ctx context.Context) bool {
	if !fileutil.Exist(d.Spare()) {
		return false
	}
	state, err := sqldb.Verify(ctx, d.Store(), nil)
	if err == nil {
		_, err = d.logAfter(&state)
	}
	return err == nil
}
