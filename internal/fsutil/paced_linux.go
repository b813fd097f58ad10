// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package fsutil

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// WriteBack waits for the disk's earlier writes of a file, and begins the others. Unlike a sync, it needs no flush.
// It leaves out the bytes from end on, unless that is 0. Its error is as final as that of a sync.
func WriteBack(f *os.File, end int64) error {
	err := unix.SyncFileRange(int(f.Fd()), 0, end, unix.SYNC_FILE_RANGE_WAIT_BEFORE|unix.SYNC_FILE_RANGE_WRITE)
	unavailable := errors.Is(err, errors.ErrUnsupported) || errors.Is(err, unix.EPERM) // as in some sandboxes
	if err == nil || unavailable {
		return nil
	}
	// The kernel reports a lost write only once, so the next sync would succeed.
	return &os.PathError{Op: "sync", Path: f.Name(), Err: err}
}
