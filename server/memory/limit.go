// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"path/filepath"
	"slices"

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
	limit := uint64(unlimited)
	if info.MemTotalBytes != nil {
		limit = *info.MemTotalBytes
	}
	groups, err := p.Cgroups()
	if err != nil {
		return 0, err
	}
	return min(limit, groupLimit(CgroupMount, groups)), nil
}

// groupLimit returns the lowest limit of the groups and of their parents.
func groupLimit(mount string, groups []procfs.Cgroup) uint64 {
	limit := uint64(unlimited)
	for _, g := range groups {
		version := cgroupV2
		if slices.Contains(g.Controllers, "memory") {
			version = cgroupV1
		}
		root := filepath.Join(mount, version.dir) // the group of a container has its limit here
		for path := filepath.Join(root, g.Path); len(path) >= len(root); path = filepath.Dir(path) {
			limit = min(limit, version.limit(path))
		}
	}
	return limit
}
