// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"errors"
	"fmt"
	"syscall"
)

// Unbounded is the free space of a file system that reports no limit, such as ramfs, a tmpfs without a size and many of
// FUSE. Only a failed write shows that such a file system is full. FreeBytes never returns more, so a caller may
// convert its result to int64 and add the size of a file to it.
const Unbounded = 1 << 62

// FreeBytes returns the space left to this process on the disk of a directory.
func FreeBytes(dir string) (uint64, error) {
	var s syscall.Statfs_t
	err := syscall.Statfs(dir, &s)
	return freeBytes(dir, &s, err)
}

// freeBytes interprets the result of statfs. A field that the file system does not define is 0.
func freeBytes(dir string, s *syscall.Statfs_t, err error) (uint64, error) {
	if errors.Is(err, errors.ErrUnsupported) {
		return Unbounded, nil
	}
	if err != nil {
		return 0, fmt.Errorf("space left in %s: %w", dir, err)
	}
	unit := blockBytes(s)
	reportsNoSize := s.Blocks == 0 && s.Bavail == 0
	if reportsNoSize || unit == 0 || s.Bavail > Unbounded/unit {
		return Unbounded, nil
	}
	return s.Bavail * unit, nil
}
