// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"github.com/dustin/go-humanize"
	"github.com/prometheus/procfs"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/server/memory"
)

const processCheck = "process"

// process examines the limits of the member that runs on a directory.
func (e *examination) process(dir datadir.Dir) {
	p, err := runningOn(dir)
	if err != nil {
		e.add(finding{levelWarning, processCheck, dir.Data, "the member's limits for memory and open files were not checked: " + err.Error(),
			"That is normal if the member is stopped. If it is running, run doctor as root on its machine or in its container."})
		return
	}
	for _, check := range []func(procfs.Proc) (finding, error){memoryUse, openFiles} {
		f, err := check(p)
		if err != nil {
			f = finding{Level: levelWarning, Check: "limits", Text: err.Error()}
		}
		e.add(f)
	}
	if where := forcedBy(p); where != "" {
		e.add(forcedFinding(dir.Data, "has --force-new-cluster set in "+where))
	}
}

var errNotRunning = errors.New("doctor cannot see any process that has the store open")

// runningOn returns the process that has the store of a directory open.
func runningOn(dir datadir.Dir) (procfs.Proc, error) {
	var stores []fs.FileInfo
	for _, path := range []string{dir.Store(), dir.Backend()} {
		if info, err := os.Stat(path); err == nil {
			stores = append(stores, info)
		}
	}
	processes, err := procfs.AllProcs()
	if err != nil {
		return procfs.Proc{}, err
	}
	for _, p := range processes {
		open, err := filepath.Glob(filepath.Join("/proc", strconv.Itoa(p.PID), "fd", "*"))
		if err != nil {
			return procfs.Proc{}, err
		}
		for _, fd := range open {
			info, err := os.Stat(fd) // of the file, also where the process sees it at another path
			if err != nil {
				continue // it has just been closed
			}
			for _, store := range stores {
				if os.SameFile(info, store) {
					return p, nil
				}
			}
		}
	}
	return procfs.Proc{}, errNotRunning
}

// memoryUse compares the most memory that a process has had with its limit.
func memoryUse(p procfs.Proc) (finding, error) {
	status, err := p.NewStatus()
	if err != nil {
		return finding{}, err
	}
	limit, err := memory.Limit(p)
	if err != nil {
		return finding{}, err
	}
	f := finding{Level: levelOK, Check: "memory"}
	f.Text = fmt.Sprintf("process %d has used at most %s of %s", p.PID, humanize.IBytes(status.VmHWM), humanize.IBytes(limit))
	switch used := float64(status.VmHWM) / float64(limit); {
	case used > 0.9:
		f.Level, f.Do = levelError, "Raise the memory limit of the container or systemd unit now, because the kernel kills a member that exceeds it."
	case used > 0.7:
		f.Level, f.Do = levelWarning, "Raise the memory limit of the container or systemd unit, so that the store has room to grow."
	}
	return f, nil
}

// fewFiles is the limit below which the connections of a usual cluster can exceed it.
const fewFiles = 4096

// openFiles compares the open files and connections of a process with its limit.
func openFiles(p procfs.Proc) (finding, error) {
	limits, err := p.Limits()
	if err != nil {
		return finding{}, err
	}
	open, err := p.FileDescriptorsLen()
	if err != nil {
		return finding{}, err
	}
	f := finding{Level: levelOK, Check: "open files", Text: fmt.Sprintf("process %d uses %d of %d file descriptors", p.PID, open, limits.OpenFiles)}
	switch raise := "Raise the limit with LimitNOFILE=65536 in the systemd unit, or with ulimit -n."; {
	case uint64(open) > limits.OpenFiles/10*8:
		f.Level, f.Do = levelError, raise+" At the limit, the member rejects new connections."
	case limits.OpenFiles < fewFiles:
		f.Level, f.Do = levelWarning, raise
	}
	return f, nil
}
