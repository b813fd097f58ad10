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
	"strings"
	"syscall"
)

// cgroupVersion has the names that differ between the versions of cgroups.
type cgroupVersion struct {
	line, mount                       string // line begins the entry in /proc/self/cgroup
	limit, swap, events, usage, empty string // files
	inactiveFiles                     string // field of memory.stat
}

var cgroupVersions = []cgroupVersion{
	{
		line: `\d+:memory:`, mount: "/sys/fs/cgroup/memory", limit: "memory.limit_in_bytes", swap: "memory.swappiness",
		events: "memory.oom_control", usage: "memory.usage_in_bytes", empty: "memory.force_empty", inactiveFiles: "total_inactive_file",
	},
	{
		line: `0::`, mount: "/sys/fs/cgroup", limit: "memory.max", swap: "memory.swap.max",
		events: "memory.events", usage: "memory.current", empty: "memory.reclaim", inactiveFiles: "inactive_file",
	},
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

// shellArgs are the arguments with which sh runs a program that is in the cgroup from its first instruction.
func (g *cgroup) shellArgs(binary string, args ...string) []string {
	return append([]string{"-c", `echo $$ >"$0" && exec "$@"`, g.path("cgroup.procs"), binary}, args...)
}

// start starts a program in the cgroup.
func (g *cgroup) start(log, binary string, args ...string) (*process, error) {
	p, err := startProcess(log, "sh", g.shellArgs(binary, args...)...)
	if err == nil {
		p.group = g
	}
	return p, err
}

// workingSet is the figure by which the kubelet evicts Pods: all memory but the inactive part of the page cache.
func (g *cgroup) workingSet() (int64, error) {
	text, err := os.ReadFile(g.path(g.usage))
	if err != nil {
		return 0, err
	}
	usage, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	if err != nil {
		return 0, err
	}
	inactive, err := field(g.path("memory.stat"), g.inactiveFiles)
	return max(usage-inactive, 0), err
}

// reclaim evicts the cgroup's page cache, also the pages that a process has mapped.
func (g *cgroup) reclaim() error {
	err := os.WriteFile(g.path(g.empty), []byte("1T"), 0)
	if errors.Is(err, syscall.EAGAIN) { // version 2 says so if there was less than that
		return nil
	}
	return err
}

func (g *cgroup) kills() (int64, error) { return field(g.path(g.events), "oom_kill") }

func (g *cgroup) remove() error { return os.Remove(g.dir) }
