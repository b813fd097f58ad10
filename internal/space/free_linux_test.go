// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package space

import (
	"errors"
	"io/fs"
	"math"
	"path/filepath"
	"syscall"
	"testing"
)

func TestReportedSizes(t *testing.T) {
	for _, test := range []struct {
		name string
		s    syscall.Statfs_t
		err  error
		want int64
	}{
		{name: "usual", s: syscall.Statfs_t{Bsize: 4096, Frsize: 4096, Blocks: 100, Bfree: 20, Bavail: 10}, want: 40960},
		{name: "full", s: syscall.Statfs_t{Bsize: 4096, Frsize: 4096, Blocks: 100, Bfree: 10}, want: 0},
		{name: "large writes", s: syscall.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 100, Bavail: 10}, want: 40960},
		{name: "no fragments", s: syscall.Statfs_t{Bsize: 512, Blocks: 100, Bavail: 10}, want: 5120},
		{name: "no total", s: syscall.Statfs_t{Bsize: 512, Bavail: 10}, want: 5120},
		{name: "no counts", s: syscall.Statfs_t{Bsize: 4096, Frsize: 4096}, want: Unbounded},
		{name: "no unit", s: syscall.Statfs_t{Blocks: 100, Bavail: 10}, want: Unbounded},
		{name: "no call", err: syscall.ENOSYS, want: Unbounded},
		{name: "beyond int64", s: syscall.Statfs_t{Bsize: 4096, Blocks: 1 << 51, Bavail: 1 << 51}, want: Unbounded},
		{name: "beyond uint64", s: syscall.Statfs_t{Bsize: 4096, Blocks: 1 << 52, Bavail: 1 << 52}, want: Unbounded},
		{name: "all ones", s: syscall.Statfs_t{Bsize: 1, Blocks: math.MaxUint64, Bavail: math.MaxUint64}, want: Unbounded},
	} {
		if got, err := free("dir", &test.s, test.err); got != test.want || err != nil {
			t.Errorf("%s: %d, %v, want %d", test.name, got, err, test.want)
		}
	}
}

func TestFree(t *testing.T) {
	for _, test := range []struct {
		kind, options string
		want          int64
	}{{"tmpfs", "size=1m", 1 << 20}, {"tmpfs", "size=0", Unbounded}, {"ramfs", "", Unbounded}} {
		t.Run(test.kind+" "+test.options, func(t *testing.T) {
			dir := t.TempDir()
			if err := syscall.Mount("none", dir, test.kind, 0, test.options); err != nil {
				t.Skipf("a mount needs root: %v", err)
			}
			defer func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) }()
			if got, err := Free(dir); got != test.want || err != nil {
				t.Errorf("%d bytes, %v, want %d", got, err, test.want)
			}
		})
	}
}

func TestFreeOfNothing(t *testing.T) {
	if _, err := Free(filepath.Join(t.TempDir(), "missing")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing path: %v", err)
	}
}
