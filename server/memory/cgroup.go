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
)

// CgroupMount is where the cgroups are mounted. A container sees its own group there.
const CgroupMount = "/sys/fs/cgroup"

// unlimited is the limit of a group that has none.
const unlimited = math.MaxUint64

// cgroupVersion names the files of the memory controller in one version of cgroups.
type cgroupVersion struct {
	dir       string // of the root group, below the mount
	limits    []string
	usage     string
	droppable []string // the lines of memory.stat with memory that the kernel frees first
}

var (
	cgroupV1 = cgroupVersion{
		dir:       "memory",
		limits:    []string{"memory.limit_in_bytes"},
		usage:     "memory.usage_in_bytes",
		droppable: []string{"total_active_file", "total_inactive_file"},
	}
	// memory.high counts too: above it the kernel throttles the process, and the other members take it for dead.
	cgroupV2 = cgroupVersion{
		limits:    []string{"memory.max", "memory.high"},
		usage:     "memory.current",
		droppable: []string{"active_file", "inactive_file", "slab_reclaimable"},
	}
)

// limit returns the lowest limit of the group in a directory.
func (v cgroupVersion) limit(group string) uint64 {
	limit := uint64(unlimited)
	for _, name := range v.limits {
		if bytes, ok := readNumber(filepath.Join(group, name)); ok {
			limit = min(limit, bytes)
		}
	}
	return limit
}

// used returns the bytes that the group in a directory uses, without those that the kernel can drop.
func (v cgroupVersion) used(group string) (uint64, error) {
	used, _ := readNumber(filepath.Join(group, v.usage))
	stat, err := os.ReadFile(filepath.Join(group, "memory.stat"))
	for line := range strings.Lines(string(stat)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if bytes, err := strconv.ParseUint(value, 10, 64); err == nil && slices.Contains(v.droppable, name) {
			used -= min(bytes, used) // the two files are not read at the same time
		}
	}
	return used, err
}

// Usage says how close a group is to its limit.
type Usage struct {
	// Used leaves out the page cache, because the kernel drops that first.
	Used  uint64
	Limit uint64
}

// ContainerUsage returns the usage of the group at a mount of cgroups, or false if no limit is known.
func ContainerUsage(mount string) (Usage, bool) {
	for _, version := range []cgroupVersion{cgroupV2, cgroupV1} {
		group := filepath.Join(mount, version.dir)
		if limit := version.limit(group); limit != unlimited {
			used, err := version.used(group)
			return Usage{Used: used, Limit: limit}, err == nil
		}
	}
	return Usage{}, false
}

// readNumber returns false for a missing file, and for the limit "max".
func readNumber(path string) (uint64, bool) {
	text, _ := os.ReadFile(path)
	number, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
	return number, err == nil
}
