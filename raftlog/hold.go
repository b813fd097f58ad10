// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import "keelson.io/keelson/raftlog/disk"

// Hold is disk.WAL.Hold. It does nothing for another Storage.
func (l *Log) Hold(from, reserve uint64) error {
	if wal, ok := l.storage.(*disk.WAL); ok {
		return wal.Hold(from, reserve)
	}
	return nil
}
