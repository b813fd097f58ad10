// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// usage is what a process has used and holds.
type usage struct {
	cpu          time.Duration // user and system
	writtenBytes int64         // caused to be written to a disk
	memoryBytes  int64         // without the pages of files, which the kernel can drop
}

// proc returns the path of a file that describes the process.
func (p *process) proc(file string) string {
	return fmt.Sprintf("/proc/%d/%s", p.cmd.Process.Pid, file)
}

// usage asks the kernel.
func (p *process) usage() (usage, error) {
	var (
		u   usage
		dir = p.proc("")
	)
	// This is the clock of clock_getcpuclockid(3). The times in /proc have steps of 10 ms, too coarse for short work.
	const schedulerClock = 2
	var cpu unix.Timespec
	err := unix.ClockGettime(int32(^p.cmd.Process.Pid<<3|schedulerClock), &cpu)
	if err != nil {
		return u, fmt.Errorf("CPU time of process %d: %w", p.cmd.Process.Pid, err)
	}
	u.cpu = time.Duration(cpu.Nano())
	if u.writtenBytes, err = field(dir+"io", "write_bytes:"); err != nil {
		return u, err
	}
	// The kernel counts a page when it is dirtied. What a process cuts off a file before it was
	// written never reaches the disk, and is counted here.
	cancelled, err := field(dir+"io", "cancelled_write_bytes:")
	if err != nil {
		return u, err
	}
	u.writtenBytes -= cancelled
	kilobytes, err := field(dir+"status", "RssAnon:")
	u.memoryBytes = kilobytes << 10
	return u, err
}

// field returns the number after name in a file of names and numbers.
func field(path, name string) (int64, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(data)) {
		if f := strings.Fields(line); len(f) >= 2 && f[0] == name {
			return strconv.ParseInt(f[1], 10, 64)
		}
	}
	return 0, fmt.Errorf("%s: no %s", path, name)
}

// restWindow is how long a server must have done next to nothing to be at rest. The tests shorten it.
var restWindow = 500 * time.Millisecond

// restTimeout is when a server is taken to be at rest whatever it does.
const restTimeout = 10 * time.Second

// rest waits until the server has done what it put off, and returns its usage then.
func (s *server) rest(ctx context.Context) (usage, error) {
	last, err := s.usage()
	for waited := time.Duration(0); err == nil && waited < restTimeout; waited += restWindow {
		select {
		case <-ctx.Done():
			return last, ctx.Err()
		case <-time.After(restWindow):
		}
		var now usage
		now, err = s.usage()
		idle := now.cpu-last.cpu <= 25*time.Millisecond && now.writtenBytes-last.writtenBytes < 64<<10
		last = now
		if idle {
			break
		}
	}
	return last, err
}
