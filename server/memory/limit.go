// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
)

// Limit returns the bytes that a process may take: the lowest limit of its cgroups and of the machine.
func Limit(p procfs.Proc) (uint64, error) {
	machine, err := procfs.NewDefaultFS()
	if err != nil {
		return 0, err
	}
	info, err := machine.Meminfo()
	if err != nil {
		return 0, err
	}
	limit := uint64(math.MaxUint64)
	if info.MemTotalBytes != nil {
		limit = *info.MemTotalBytes
	}
	groups, err := p.Cgroups()
	if err != nil {
		return 0, err
	}
	return min(limit, groupLimit("/sys/fs/cgroup", groups)), nil
}

// groupLimit returns the lowest limit of the groups and of their parents. memory.high counts too: above it the kernel
// throttles the process, and the other members take it for dead.
func groupLimit(mount string, groups []procfs.Cgroup) uint64 {
	limit := uint64(math.MaxUint64)
	for _, g := range groups {
		root, names := mount, []string{"memory.max", "memory.high"}
		if slices.Contains(g.Controllers, "memory") { // only in version 1
			root, names = filepath.Join(mount, "memory"), []string{"memory.limit_in_bytes"}
		}
		for path := filepath.Join(root, g.Path); len(path) >= len(root); path = filepath.Dir(path) {
			for _, name := range names {
				text, _ := os.ReadFile(filepath.Join(path, name)) // the group of a container has its limit at the root
				if bytes, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64); err == nil {
					limit = min(limit, bytes) // otherwise it is "max"
				}
			}
		}
	}
	return limit
}
