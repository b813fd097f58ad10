// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/raftlog/disk"
)

const programCheck = "program"

// checkPrograms names the examined members on this machine whose program file has been replaced since they started. The
// package leaves the restart of a member with peers to the operator, and until the first one, all versions are equal.
func (e *examination) checkPrograms(dir datadir.Dir) {
	names := map[uint64]string{}
	if own, found, _ := disk.ReadIdentity(dir.WAL); found && dir.Data != "" { // files reports a WAL that can't be read
		names[own.MemberID] = dir.Data
	}
	for _, m := range e.Members {
		names[m.id] = m.Name
	}
	processes, _ := procfs.AllProcs() // without /proc, no member is known to run here
	for _, p := range processes {
		link, _ := p.Executable() // the process has ended, or is another user's
		program, replaced := strings.CutSuffix(link, " (deleted)")
		if !replaced {
			continue
		}
		if name, examined := names[memberIDOf(p)]; examined {
			e.add(finding{levelWarning, programCheck, name,
				fmt.Sprintf("the member still runs the old program, because %s was replaced after process %d started", program, p.PID),
				"Restart the members one at a time, each while all others are healthy." + restartAdvice(p)})
		}
	}
}

// memberIDOf returns the member whose WAL a process has open, or 0.
func memberIDOf(p procfs.Proc) uint64 {
	files, _ := p.FileDescriptorTargets() // the process has ended
	for _, file := range files {
		if filepath.Ext(file) != ".wal" {
			continue
		}
		dir := filepath.Join("/proc", strconv.Itoa(p.PID), "root", filepath.Dir(file))
		if identity, found, _ := disk.ReadIdentity(dir); found { // other programs have such files, too
			return identity.MemberID
		}
	}
	return 0
}

// restartAdvice gives the command if systemd itself has started a process.
func restartAdvice(p procfs.Proc) string {
	if stat, err := p.Stat(); err != nil || stat.PPID != 1 {
		return ""
	}
	groups, _ := p.Cgroups() // the process has ended
	for _, group := range groups {
		if unit := filepath.Base(group.Path); filepath.Ext(unit) == ".service" {
			return " On this node, run: systemctl restart " + cmdline.Quote(unit)
		}
	}
	return ""
}
