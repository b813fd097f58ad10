// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/etcdwal"
	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/internal/fsutil"
)

// This file saves what a running etcd is about to drop: old versions with its next compaction, and old segments of its
// WAL.

const (
	// rescueName is that of a directory in --temp-dir, with the id of the cluster and a revision that the snapshot has.
	rescueName     = "keelson-rescue-%x-%d"
	rescueSnapshot = "snapshot.db"
	rescueWAL      = "wal"
	// incident is how long saved files count for further commands, unless they lack a version that one needs.
	incident = time.Hour
)

// rescue is a directory with saved files.
type rescue struct {
	dir      string
	cluster  uint64
	revision int64
	time     time.Time
}

// rescuer saves the files for one undo.
type rescuer struct {
	flags   *Flags
	rescued *rescue // once it has tried to save the files
}

// rescue saves a snapshot and the WAL, unless files of this incident have a revision already. It returns the path of a
// new snapshot. A failure is only a warning. A nil rescuer saves nothing.
func (r *rescuer) rescue(ctx context.Context, revision int64) (snapshot string) {
	if r == nil {
		return ""
	}
	if r.rescued != nil && r.rescued.revision >= revision {
		return ""
	}
	snapshot, err := r.findOrSave(ctx, revision)
	if err != nil {
		r.flags.env.Warn(fmt.Sprintf("could not save a snapshot of etcd: %v. etcd discards old versions within minutes, so run "+
			"'etcdctl snapshot save' immediately, and save the snapshot on another disk", err))
		return ""
	}
	r.rescued.tell(r.flags.env)
	return snapshot
}

// findOrSave sets r.rescued, and returns the path of a new snapshot.
func (r *rescuer) findOrSave(ctx context.Context, revision int64) (snapshot string, err error) {
	client, status, err := r.flags.connectToOne(ctx)
	if err != nil {
		return "", err
	}
	defer func() { _ = client.Close() }() // it has only read
	if r.rescued = r.findRescue(status.Header, revision); r.rescued != nil {
		return "", nil
	}
	r.rescued = &rescue{revision: status.Header.Revision, time: time.Now()} // also after a failure, which is told once
	r.rescued.dir, err = r.save(ctx, client, status)
	return filepath.Join(r.rescued.dir, rescueSnapshot), err
}

// findRescue returns this user's newest files of this incident that have a revision, or nil.
func (r *rescuer) findRescue(now *pb.ResponseHeader, revision int64) (newest *rescue) {
	for _, found := range rescuesIn(r.flags.TempDir) {
		if found.cluster != now.ClusterId {
			continue
		}
		isRecent := time.Since(found.time) < incident || found.revision == now.Revision
		if isRecent && revision <= found.revision && found.revision <= now.Revision {
			revision = found.revision
			newest = &found
		}
	}
	return newest
}

// rescuesIn returns the directories that this user's undos have saved.
func rescuesIn(tempDir string) (all []rescue) {
	entries, _ := os.ReadDir(tempDir) // the attempt to save reports the error
	for _, entry := range entries {
		found := rescue{dir: filepath.Join(tempDir, entry.Name())}
		if _, err := fmt.Sscanf(entry.Name(), rescueName, &found.cluster, &found.revision); err != nil {
			continue
		}
		// Whoever has renamed a directory wants to keep it.
		if entry.Name() != fmt.Sprintf(rescueName, found.cluster, found.revision) {
			continue
		}
		dir, err := entry.Info()
		if err != nil || !dir.IsDir() || int(dir.Sys().(*syscall.Stat_t).Uid) != os.Geteuid() {
			continue
		}
		file, err := os.Stat(filepath.Join(found.dir, rescueSnapshot))
		if err != nil {
			continue
		}
		found.time = file.ModTime()
		all = append(all, found)
	}
	return all
}

// save makes the directory. It gets its name when it is complete.
func (r *rescuer) save(ctx context.Context, client *clientv3.Client, status *pb.StatusResponse) (dir string, err error) {
	if err := CheckRoom(r.flags.TempDir, 2*status.DbSize); err != nil { // the command needs a copy, too
		return "", err
	}
	scratch, err := fsutil.NewScratch(r.flags.TempDir)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, scratch.Remove()) }()
	if err := Download(ctx, r.flags.env, client, filepath.Join(scratch.Dir(), rescueSnapshot)); err != nil {
		return "", err
	}
	wal := filepath.Join(scratch.Dir(), rescueWAL)
	if err := r.saveWAL(ctx, status, wal); err != nil {
		r.flags.env.Warn(fmt.Sprintf("could not save etcd's WAL: %v. If the mistake is older than five minutes, copy member/wal "+
			"from etcd's data directory immediately",
			errors.Join(err, os.RemoveAll(wal))))
	}
	dir = filepath.Join(r.flags.TempDir, fmt.Sprintf(rescueName, status.Header.ClusterId, status.Header.Revision))
	return dir, os.Rename(scratch.Dir(), dir)
}

// saveWAL copies the WAL of this machine's member, if that is of the same cluster.
func (r *rescuer) saveWAL(ctx context.Context, status *pb.StatusResponse, to string) error {
	wal, err := etcdwal.OpenLocal(r.flags.env, r.flags.walDir, status.Header.ClusterId)
	if err != nil {
		return err
	}
	defer func() { _ = wal.Close() }() // it was only read
	need := 2 * status.DbSize          // the next command downloads a snapshot and converts it
	for _, file := range wal.Files() {
		need += file.Size()
	}
	if err := CheckRoom(r.flags.TempDir, need); err != nil {
		return err
	}
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	return wal.CopyTo(ctx, to)
}

// tell says where the files are, how to go on from them, and how to delete them.
func (r *rescue) tell(env *cli.Env) {
	path := func(name string) string { return cmdline.Quote(cmdline.Absolute(filepath.Join(r.dir, name))) }
	what := "a snapshot of etcd was"
	flags := "--snapshot " + path(rescueSnapshot)
	if _, err := os.Stat(filepath.Join(r.dir, rescueWAL)); err == nil {
		what = "a snapshot of etcd and its WAL were"
		flags += " --etcd-wal " + path(rescueWAL)
	}
	_, _ = fmt.Fprintf(env.Err, `%s saved in %s, at %s and revision %d
  After etcd's next compaction, add to the command: %s
  If etcd had already compacted the old versions, pass a snapshot from before the mistake instead. See %s
  The files contain all Secrets. When you are done: rm -r %[2]s
`, what, path(""), r.time.Local().Format(time.TimeOnly), r.revision, flags, etcdwal.Guide)
}
