// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
)

// cgroupVersion has the names that differ between the versions of cgroups.
type cgroupVersion struct {
	line, mount         string // line begins the entry in /proc/self/cgroup
	limit, swap, events string // files
	anonymous           string // field of memory.stat
}

var cgroupVersions = []cgroupVersion{
	{`\d+:memory:`, "/sys/fs/cgroup/memory", "memory.limit_in_bytes", "memory.swappiness", "memory.oom_control", "rss"},
	{`0::`, "/sys/fs/cgroup", "memory.max", "memory.swap.max", "memory.events", "anon"},
}

// cgroup limits the memory of a process, with its page cache. It is below the cgroup of this program.
type cgroup struct {
	cgroupVersion
	dir string
}

// newCgroup makes a cgroup with a limit in bytes. 0 means none.
func newCgroup(limit int64) (*cgroup, error) {
	own, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return nil, err
	}
	for _, version := range cgroupVersions {
		found := regexp.MustCompile("(?m)^" + version.line + "(.*)$").FindSubmatch(own)
		if found == nil {
			continue
		}
		g := &cgroup{cgroupVersion: version}
		if g.dir, err = os.MkdirTemp(filepath.Join(g.mount, string(found[1])), "keelson-bench-"); err != nil {
			return nil, err
		}
		err = os.WriteFile(g.path(g.swap), []byte("0"), 0)
		if err == nil && limit > 0 {
			err = os.WriteFile(g.path(g.limit), strconv.AppendInt(nil, limit, 10), 0)
		}
		if err != nil {
			err = fmt.Errorf("cannot limit memory below this cgroup: %w: use cgroups v1, or the root cgroup of v2", err)
			return nil, errors.Join(err, g.remove())
		}
		return g, nil
	}
	return nil, errors.New("this process has no memory cgroup: enable that controller")
}

func (g *cgroup) path(file string) string { return filepath.Join(g.dir, file) }

// start starts a program that is in the cgroup from its first instruction.
func (g *cgroup) start(log, binary string, args ...string) (*process, error) {
	enter := []string{"-c", `echo $$ >"$0" && exec "$@"`, g.path("cgroup.procs"), binary}
	return startProcess(log, "sh", append(enter, args...)...)
}

func (g *cgroup) anonymousBytes() (int64, error) { return field(g.path("memory.stat"), g.anonymous) }

func (g *cgroup) kills() (int64, error) { return field(g.path(g.events), "oom_kill") }

func (g *cgroup) remove() error { return os.Remove(g.dir) }
