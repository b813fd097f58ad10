// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package space

import (
	"errors"
	"fmt"
	"syscall"
)

// Unbounded is the free space of a file system that reports no sizes. Only a failed write shows that it is full.
const Unbounded = 1 << 62

// Free returns the bytes that are left to this process on the file system of a path, and at most Unbounded.
func Free(path string) (int64, error) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(path, &s); errors.Is(err, errors.ErrUnsupported) {
		return Unbounded, nil
	} else if err != nil {
		return 0, fmt.Errorf("space left in %s: %w", path, err)
	}
	return free(&s), nil
}

// free interprets the result of statfs, in which a field that the file system does not define is 0.
func free(s *syscall.Statfs_t) int64 {
	unit := blockBytes(s)
	reportsNoSize := s.Blocks == 0 && s.Bavail == 0
	if reportsNoSize || unit == 0 || s.Bavail > Unbounded/unit {
		return Unbounded
	}
	return int64(s.Bavail * unit)
}

// IsFull says whether an error is that of a full disk, or of a user's quota on it.
func IsFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }
