// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// device is the directory where an ext4 on a loop device is mounted. Unlike the counters of a process, those of a
// device include the file system's journal.
type device string

// mount makes the directory, and the file system in a file beside it. It needs root.
func (d device) mount() error {
	dir := string(d)
	image := string(d) + ".img"
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	for _, args := range [][]string{
		// By default, the kernel would fill the tables later, during the measurement.
		{"mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", image, "2G"},
		{"mount", "-o", "loop", image, dir},
	} {
		if output, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w\n%s", args[0], err, output)
		}
	}
	return nil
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
	var stat unix.Stat_t
	if err := errors.Join(unix.Syncfs(int(dir.Fd())), unix.Fstat(int(dir.Fd()), &stat), dir.Close()); err != nil {
		return 0, fmt.Errorf("sync %s: %w", d, err)
	}
	path := fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(stat.Dev), unix.Minor(stat.Dev))
	data, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	const (
		writtenSectors = 6   // the index of the field
		sectorBytes    = 512 // whatever the device's own size of a sector
	)
	fields := strings.Fields(string(data))
	if len(fields) <= writtenSectors {
		return 0, fmt.Errorf("%s has %d fields", path, len(fields))
	}
	sectors, err := strconv.ParseInt(fields[writtenSectors], 10, 64)
	return sectors * sectorBytes, err
}
