// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// device is the directory where an ext4 on a loop device is mounted. Unlike the counters of a process, those of a
// device include the file system's journal.
type device string

func (d device) image() string { return string(d) + ".img" }

// format makes the directory, and the file system in a sparse file beside it.
func (d device) format(ctx context.Context, size string, options ...string) error {
	if err := os.Mkdir(string(d), 0o700); err != nil {
		return err
	}
	// By default, the kernel would fill the tables later, during the measurement.
	options = append(options, "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", d.image(), size)
	return runToEnd(ctx, "mkfs.ext4", options...)
}

// mount makes a small file system, and mounts it. It needs root.
func (d device) mount(ctx context.Context) error {
	if err := d.format(ctx, "2G"); err != nil {
		return err
	}
	return runToEnd(ctx, "mount", "-o", "loop", d.image(), string(d))
}

// unmount frees the loop device, too. It may follow a mount that has failed.
func (d device) unmount() error {
	err := unix.Unmount(string(d), unix.MNT_DETACH) // also if somebody looks into the directory
	if err == nil || errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOENT) {
		return nil
	}
	return fmt.Errorf("unmount %s: %w", d, err)
}

// written syncs the file system, and returns the bytes that have reached the device.
func (d device) written() (int64, error) {
	dir, err := os.Open(string(d))
	if err != nil {
		return 0, err
	}
	if err := errors.Join(unix.Syncfs(int(dir.Fd())), dir.Close()); err != nil {
		return 0, fmt.Errorf("sync %s: %w", d, err)
	}
	t, err := d.traffic()
	return t.writtenBytes, err
}

// traffic is what a device has done.
type traffic struct{ reads, readBytes, writtenBytes int64 }

func (t traffic) since(before traffic) traffic {
	return traffic{t.reads - before.reads, t.readBytes - before.readBytes, t.writtenBytes - before.writtenBytes}
}

func (d device) traffic() (traffic, error) {
	var stat unix.Stat_t
	if err := unix.Stat(string(d), &stat); err != nil {
		return traffic{}, fmt.Errorf("%s: %w", d, err)
	}
	data, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(stat.Dev), unix.Minor(stat.Dev)))
	if err != nil {
		return traffic{}, err
	}
	const sectorBytes = 512 // whatever the device's own size of a sector
	var reads, readSectors, writtenSectors, other int64
	_, err = fmt.Sscan(string(data), &reads, &other, &readSectors, &other, &other, &other, &writtenSectors)
	return traffic{reads, readSectors * sectorBytes, writtenSectors * sectorBytes}, err
}
