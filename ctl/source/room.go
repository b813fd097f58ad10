// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"cmp"
	"fmt"

	"github.com/dustin/go-humanize"

	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/internal/space"
)

const (
	// memoryDir is usually half as large as the memory.
	memoryDir = "/dev/shm"
	// reserveBytes stay free: the disk may be that of etcd, which ends if it can't allocate a segment.
	reserveBytes = 512 << 20
)

// CheckRoom refuses files that would leave less than the reserve, unless they are small beside the free space.
func CheckRoom(dir string, need int64) error {
	free, err := space.Free(cmp.Or(dir, fsutil.TempDir()))
	if err != nil {
		return fmt.Errorf("can't use the temporary directory: %w. Pass a writable directory with --temp-dir", err)
	}
	if free-need >= reserveBytes || need <= free/10 {
		return nil
	}
	return fmt.Errorf("the temporary directory %s has only %s free, but the command needs up to %s and must leave %s for "+
		"etcd. To continue, %w",
		dir, humanize.IBytes(uint64(free)), humanize.IBytes(uint64(need)), humanize.IBytes(reserveBytes), errUseTempDir)
}

// dirForCopy returns where the temporary copy of a running etcd goes. A small one may go to memory, so that a full disk
// does not stop an undo.
func (o *Flags) dirForCopy(need int64) (string, error) {
	short := CheckRoom(o.TempDir, need)
	if short == nil {
		return o.TempDir, nil
	}
	if free, err := space.Free(memoryDir); err == nil && need <= free/10 {
		return memoryDir, nil
	}
	return "", short
}
