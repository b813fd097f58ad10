// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"golang.org/x/sys/unix"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/space"
	"keelson.io/keelson/sqlstore/sqldb"
)

const (
	accessCheck = "access rights"
	spaceCheck  = "free space"
	syncCheck   = "disk sync"
)

// machine examines the directories of a member, and the process that uses them.
func (e *examination) machine(ctx context.Context, dir datadir.Dir) {
	e.access(dir.Data)
	at := space.For(reserveOf(dir))
	free := e.space(dir.Data, wholeBytes(ctx, dir), at)
	if _, err := os.Stat(dir.WAL); errors.Is(err, fs.ErrNotExist) {
		e.add(finding{levelWarning, "log", dir.WAL, "the WAL directory is missing",
			"If the member runs with --wal-dir, pass the same --wal-dir to doctor."})
	} else {
		if !onOneDisk(dir.Data, dir.WAL) {
			free = e.space(dir.WAL, 0, at)
		}
		if free > 2*syncTotal {
			e.add(unlessHangs(dir.WAL, func() finding { return measureSync(ctx, dir.WAL) }))
		}
	}
	e.process(dir)
}

// wholeBytes returns the size of the store in a directory with whole values, as a snapshot in etcd's format has them.
func wholeBytes(ctx context.Context, dir datadir.Dir) uint64 {
	var own, etcds int64
	if info, err := os.Stat(dir.Store()); err == nil {
		own = info.Size()
	}
	// This may fail during a checkpoint of the member. The file's size is then all that is known.
	if state, err := sqldb.Inspect(ctx, dir.Store()); err == nil {
		own += state.SavedBytes()
	}
	if info, err := os.Stat(dir.Backend()); err == nil {
		etcds = info.Size()
	}
	return uint64(max(own, etcds))
}

// onOneDisk says whether two directories are in one file system.
func onOneDisk(a, b string) bool {
	var first, second unix.Stat_t
	return unix.Stat(a, &first) == nil && unix.Stat(b, &second) == nil && first.Dev == second.Dev
}

// otherUser advises to run doctor as another user, if an error is about access rights.
func otherUser(err error) string {
	if errors.Is(err, fs.ErrPermission) {
		return "Run doctor as root or as the user that runs the member."
	}
	return ""
}

// How the syncs of a disk are measured.
const (
	syncWrite = 2300 // bytes of a usual write of Kubernetes, as in the test with fio that etcd recommends
	syncCount = 1000
	syncTotal = syncWrite * syncCount
	syncTime  = 2 * time.Second
	syncLimit = 5 * time.Second // after which the disk counts as hanging
)

// space compares the free space of a directory with what a member needs, and returns it. The store is the size of the
// store in the directory.
func (e *examination) space(dir string, store uint64, at space.Thresholds) (free uint64) {
	left, err := space.Free(dir)
	if err != nil {
		e.add(finding{levelError, spaceCheck, dir, err.Error(), otherUser(err)})
		return 0
	}
	free = uint64(left)
	f := finding{levelOK, spaceCheck, dir, humanize.IBytes(free), ""}
	switch {
	case free == space.Unbounded:
		f.Text = "not checked, because the file system does not report its size"
	case free < uint64(at.Writes):
		f.Level = levelError
		f.Do = fmt.Sprintf("Free up disk space now, because a member may reject writes when less than %s is free.", humanize.IBytes(uint64(at.Writes)))
	case free < store+uint64(at.History):
		f.Level, f.Text = levelWarning, fmt.Sprintf("%s, which is too little for a copy of the store (%s)", f.Text, humanize.IBytes(store))
		f.Do = "Free up disk space, because a snapshot needs room for a copy of the store at its logical size."
	}
	e.add(f)
	return free
}

// access looks for files that other users can read. They contain the Secrets of the cluster.
func (e *examination) access(dir string) {
	info, err := os.Stat(dir)
	switch {
	case err != nil:
		e.add(finding{levelError, accessCheck, dir, err.Error(), otherUser(err)})
	case info.Mode().Perm()&0o077 != 0:
		e.add(finding{levelWarning, accessCheck, dir,
			fmt.Sprintf("other users have access (mode %04o), and the files contain all Secrets", info.Mode().Perm()),
			"Run: chmod 700 " + dir})
	default:
		e.add(finding{levelOK, accessCheck, dir, "only the owner has access", ""})
	}
}

// unlessHangs returns the result of a measurement of a directory's disk, or an error if the disk hangs: the kernel then
// does not end the measurement.
func unlessHangs(dir string, measure func() finding) finding {
	measured := make(chan finding, 1)
	go func() { measured <- measure() }()
	select {
	case f := <-measured:
		return f
	case <-time.After(syncLimit):
		return finding{levelError, syncCheck, dir, fmt.Sprintf("the disk has not responded for %v", syncLimit),
			"Check dmesg in another shell, because doctor cannot exit until the disk responds. " +
				"If the disk does not recover, restart the machine."}
	}
}

// measureSync writes as the log does: one after the other, each followed by fdatasync. The file is on the log's disk
// and has no name, so that the kernel removes it with the process.
func measureSync(ctx context.Context, dir string) finding {
	f := finding{Level: levelOK, Check: syncCheck, Of: dir}
	took, err := syncTimes(ctx, dir)
	if err != nil || len(took) == 0 {
		f.Level, f.Text, f.Do = levelError, fmt.Sprintf("not measured: %v", err), otherUser(err)
		return f
	}
	slices.Sort(took)
	p50, p99 := took[len(took)/2], took[len(took)*99/100]
	f.Text = fmt.Sprintf("the latency is %v at the median and %v at the 99th percentile (%s)",
		precise(p50), precise(p99), english.Plural(len(took), "write", ""))
	if p99 > 10*time.Millisecond {
		f.Level = levelWarning
		f.Do = "Use a faster or dedicated disk. etcd recommends at most 10ms at the 99th percentile, " +
			"and members whose syncs take longer than 100ms lose elections."
	}
	return f
}

// precise rounds a latency for people.
func precise(d time.Duration) time.Duration {
	if d < time.Millisecond {
		return d.Round(time.Microsecond)
	}
	return d.Round(100 * time.Microsecond)
}

func syncTimes(ctx context.Context, dir string) (took []time.Duration, err error) {
	file, err := os.CreateTemp(dir, "doctor-*.tmp")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	if err := os.Remove(file.Name()); err != nil {
		return nil, err
	}
	// The log's files have their size from the beginning, too: a sync then writes data alone.
	if err := fileutil.Preallocate(file, syncTotal, true); err != nil {
		return nil, err
	}
	data := make([]byte, syncWrite)
	for start := time.Now(); len(took) < syncCount && time.Since(start) < syncTime && ctx.Err() == nil; {
		before := time.Now()
		if _, err := file.Write(data); err != nil {
			return nil, err
		}
		if err := fileutil.Fdatasync(file); err != nil {
			return nil, err
		}
		took = append(took, time.Since(before))
	}
	return took, ctx.Err()
}
