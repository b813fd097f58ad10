// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package diskspace

import (
	"errors"
	"fmt"
	"os"
	"syscall"
)

// Unbounded is the free space of a file system that reports no limit, such as ramfs, a tmpfs without a size and many of
// FUSE. Only a failed write shows that such a file system is full. No result is larger, so a caller may convert one to
// int64 and add the size of a file to it.
const Unbounded = 1 << 62

// Free returns the bytes that this process may still write to the file system of a path.
func Free(path string) (uint64, error) {
	var s syscall.Statfs_t
	err := syscall.Statfs(path, &s)
	return free(path, &s, err)
}

// FreeBeside is Free for the file system of an open file, which need not have a name.
func FreeBeside(f *os.File) (uint64, error) {
	var s syscall.Statfs_t
	err := syscall.Fstatfs(int(f.Fd()), &s)
	return free(f.Name(), &s, err)
}

// free interprets the result of statfs. A field that the file system does not define is 0.
func free(path string, s *syscall.Statfs_t, err error) (uint64, error) {
	if errors.Is(err, errors.ErrUnsupported) {
		return Unbounded, nil
	}
	if err != nil {
		return 0, fmt.Errorf("space left in %s: %w", path, err)
	}
	unit := blockBytes(s)
	if s.Blocks == 0 && s.Bavail == 0 || unit == 0 || s.Bavail > Unbounded/unit {
		return Unbounded, nil
	}
	return s.Bavail * unit, nil
}
