// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// cleanups are run in the reverse of their order.
type cleanups []func() error

func (c *cleanups) onClose(f func() error) { *c = append(*c, f) }

func (c *cleanups) close() (err error) {
	for _, f := range slices.Backward(*c) {
		err = errors.Join(err, f())
	}
	*c = nil
	return err
}

// cloudDisk is a device whose image is served by the program slowdisk.
type cloudDisk struct {
	device
	cleanups
	file string // the image as slowdisk shows it
}

// diskSpeed is the mode of that file.
type diskSpeed fs.FileMode

const (
	fullSpeed  diskSpeed = 0o600
	cloudSpeed diskSpeed = 0o700
)

// newCloudDisk mounts an empty disk at full speed, for a store of that size. slowdisk must be beside dir.
func newCloudDisk(ctx context.Context, dir string, storeMB int) (*cloudDisk, error) {
	d := &cloudDisk{device: device(dir), file: filepath.Join(dir+".fuse", "disk")}
	d.onClose(func() error {
		return errors.Join(os.RemoveAll(dir), os.RemoveAll(d.image()), os.RemoveAll(filepath.Dir(d.file)))
	})
	err := d.format(ctx, fmt.Sprint(8000+6*storeMB, "M"), "-j", "-b", "4096", "-N", "8192")
	if err == nil {
		err = d.serve(ctx)
	}
	if err == nil {
		err = d.attach(context.WithoutCancel(ctx)) // an interrupted losetup would leave its device
	}
	if err != nil {
		return nil, errors.Join(err, d.close())
	}
	return d, nil
}

// serve starts slowdisk. It gets the CPU first, because a real volume needs none.
func (d *cloudDisk) serve(ctx context.Context) error {
	dir := filepath.Dir(d.file)
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	p, err := startProcess(dir+".log", "nice", "-n", "-15", filepath.Join(dir, "../slowdisk"), d.image(), dir)
	if err != nil {
		return err
	}
	d.onClose(func() error { return errors.Join(p.kill(), device(dir).unmount()) })
	return until(ctx, func() (bool, error) {
		if !p.runs() {
			return false, p.logTail()
		}
		_, err := os.Stat(d.file)
		return err == nil, nil
	})
}

// attach mounts the file. Without direct I/O, a loop device would run one request at a time.
func (d *cloudDisk) attach(ctx context.Context) error {
	output, err := exec.CommandContext(ctx, "losetup", "--find", "--show", "--direct-io=on", d.file).CombinedOutput()
	if err != nil {
		return fmt.Errorf("losetup: %w\n%s", err, output)
	}
	loop := strings.TrimSpace(string(output))
	d.onClose(func() error { return runToEnd(ctx, "losetup", "--detach", loop) })
	// A loop device reads ahead by megabytes, and keeps its settings for its next user.
	for _, setting := range []struct{ name, value string }{{"max_sectors_kb", "256"}, {"read_ahead_kb", "128"}} {
		path := filepath.Join("/sys/block", filepath.Base(loop), "queue", setting.name)
		old, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		d.onClose(func() error { return os.WriteFile(path, old, 0) })
		if err := os.WriteFile(path, []byte(setting.value), 0); err != nil {
			return err
		}
	}
	d.onClose(d.unmount)
	return runToEnd(ctx, "mount", loop, string(d.device))
}

func (d *cloudDisk) path(name string) string { return filepath.Join(string(d.device), name) }

func (d *cloudDisk) setSpeed(speed diskSpeed) error { return os.Chmod(d.file, fs.FileMode(speed)) }

// dropCache has the kernel forget the pages of all files. It keeps those that a process has mapped.
func (d *cloudDisk) dropCache() error {
	return filepath.WalkDir(string(d.device), func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			err = dropFromCache(path)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil // removed since
		}
		return err
	})
}

// trim frees the space of deleted files in the image.
func (d *cloudDisk) trim(ctx context.Context) error {
	_, err := d.written() // ext4 frees blocks at a commit
	return errors.Join(err, runToEnd(ctx, "fstrim", string(d.device)))
}
