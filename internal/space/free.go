// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package space

import (
	"errors"
	"fmt"
	"syscall"
)

// Unbounded is the free space of a file system that reports no limit, such as ramfs, a tmpfs without a size and many of
// FUSE. Only a failed write shows that such a file system is full. Free never returns more, so a caller may add the
// size of a file to its result.
const Unbounded = 1 << 62

// Free returns the bytes that are left to this process on the file system of a path.
func Free(path string) (int64, error) {
	var s syscall.Statfs_t
	err := syscall.Statfs(path, &s)
	return free(path, &s, err)
}

// free interprets the result of statfs, in which a field that the file system does not define is 0.
func free(path string, s *syscall.Statfs_t, err error) (int64, error) {
	if errors.Is(err, errors.ErrUnsupported) {
		return Unbounded, nil
	}
	if err != nil {
		return 0, fmt.Errorf("space left in %s: %w", path, err)
	}
	unit := blockBytes(s)
	reportsNoSize := s.Blocks == 0 && s.Bavail == 0
	if reportsNoSize || unit == 0 || s.Bavail > Unbounded/unit {
		return Unbounded, nil
	}
	return int64(s.Bavail * unit), nil
}

// IsFull says whether an error is that of a full disk, or of a user's quota on it.
func IsFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }
