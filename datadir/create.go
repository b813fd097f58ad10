// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/replica"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/sqldb"
)

// ErrNotEmpty says that a member can't be created in a directory, because the directory holds other files.
var ErrNotEmpty = errors.New("the directory is not empty")

// Start is what a new member starts from.
type Start struct {
	disk.Identity
	// Snapshot is the store's place in the log, with the membership in etcd's form. See SnapshotOf.
	Snapshot *raftpb.Snapshot
	// State is the log's last state. Nil: the snapshot's entry is committed, and the member has not voted.
	State *raftpb.HardState
	// Entries follow the snapshot's entry.
	Entries []*raftpb.Entry
	// WriteStore writes the store, durably, to Backend() for etcd or Store() for keelson. dir is a temporary directory.
	WriteStore func(dir Dir) error
}

// SnapshotOf returns the place in the log, the configuration and the membership of a store.
func SnapshotOf(state *sqldb.State, logger *zap.Logger) (*raftpb.Snapshot, error) {
	described, err := sqlstore.Describe(state)
	if err != nil {
		return nil, err
	}
	return replica.RaftSnapshot(described, &replica.Options{Logger: logger})
}

// unfinished is the directory, within the data directory, in which Create builds a member.
const unfinished = "unfinished"

// Create makes a member in d, which must be empty or missing. After an error, nothing of the member is left. A killed
// call leaves the directory "unfinished", which the next call replaces. keelson refuses to start there, see
// CheckCreated. An etcd warns of the directory and begins an empty cluster. Errors: ErrNotEmpty, disk.ErrHeld if
// another process creates a member there, those of s.WriteStore, and those of writing.
func (d Dir) Create(s Start, logger *zap.Logger) (err error) {
	if err := d.checkEmpty(); err != nil {
		return err
	}
	build := New(filepath.Join(d.Data, unfinished), "")
	elsewhere := d.WAL != New(d.Data, "").WAL
	if elsewhere { // perhaps on another file system
		build.WAL = filepath.Join(d.WAL, disk.Unfinished)
	}
	lock, err := disk.LockDir(build.Data)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, d.removeMovedLog())
		}
		if elsewhere {
			err = errors.Join(err, os.RemoveAll(build.WAL))
		}
		err = errors.Join(err, os.RemoveAll(build.Data), lock.Release())
	}()
	if err := d.checkEmpty(); err != nil { // another call may have finished since
		return err
	}
	if err := errors.Join(d.removeMovedLog(), os.RemoveAll(build.Snap()), os.RemoveAll(build.WAL)); err != nil {
		return fmt.Errorf("datadir: %w", err)
	}
	if err := s.writeLog(build, logger); err != nil {
		return err
	}
	if err := errors.Join(s.WriteStore(build), syncDir(build.Snap())); err != nil {
		return err
	}
	if elsewhere {
		// The log comes first: a server that finds a store and no log would begin a new cluster.
		if err := d.moveLog(build.WAL); err != nil {
			return err
		}
	}
	if err := rename(build.member(), d.member()); err != nil || !elsewhere {
		return err
	}
	if err := os.Remove(filepath.Join(d.member(), noteName)); err != nil {
		return fmt.Errorf("datadir: %w", err)
	}
	return nil
}

// member returns the directory that both servers keep their files in.
func (d Dir) member() string { return filepath.Join(d.Data, "member") }

// hasMember reports whether that directory may hold files. disk.LockDir leaves an empty one.
func (d Dir) hasMember() bool {
	files, err := os.ReadDir(d.member())
	return len(files) > 0 || err != nil && !errors.Is(err, fs.ErrNotExist)
}

// checkEmpty returns an error if the directories hold anything but what a file system or a killed call left there.
func (d Dir) checkEmpty() error {
	if err := d.checkNoStandby(); err != nil {
		return fmt.Errorf("%w: %w", ErrNotEmpty, err)
	}
	except := []string{unfinished, "lost+found"}
	if !d.hasMember() {
		except = append(except, "member")
	}
	if log := filepath.Clean(d.WAL); filepath.Dir(log) == filepath.Clean(d.Data) {
		except = append(except, filepath.Base(log))
	}
	if err := checkEmpty(d.Data, except...); err != nil || d.hasMovedLog() {
		return err
	}
	return checkEmpty(d.WAL, disk.Unfinished, "lost+found")
}

// checkEmpty refuses other files because the path may be a mistake. A folder of a member's old files shows that it is
// none, so only the files of a member count beside it.
func checkEmpty(path string, except ...string) error {
	files, err := os.ReadDir(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("datadir: %w", err)
	}
	hadMember := slices.ContainsFunc(files, func(f fs.DirEntry) bool { return f.IsDir() && disk.HoldsOldFiles(f.Name()) })
	for _, f := range files {
		switch {
		case slices.Contains(except, f.Name()):
		case f.Name() == "member":
			return fmt.Errorf("%s: %w (it already contains a member)", path, ErrNotEmpty)
		case hadMember && !isOfLog(f.Name()):
		default:
			return fmt.Errorf("%s: %w (it contains %s)", path, ErrNotEmpty, f.Name())
		}
	}
	return nil
}

// CheckCreated returns an error if Create has begun a member in d and was killed, or still runs. A server would begin
// an empty cluster there. It also returns one if Survivor.Continue has not come to its end, and for a standby.
func (d Dir) CheckCreated() error {
	if err := d.checkNoStandby(); err != nil {
		return err
	}
	if fileutil.Exist(d.recovering()) {
		return fmt.Errorf("'keelsonctl recover' has not finished in the data directory %s. "+
			"Run that command again, or replace this member if the other members have regained quorum", d.Data)
	}
	_, err := os.Stat(filepath.Join(d.Data, unfinished))
	if err != nil || d.hasMember() {
		return nil
	}
	return fmt.Errorf("the data directory %s contains a partly created member. "+
		"Repeat the command that was creating the member, or remove %s", d.Data, filepath.Join(d.Data, unfinished))
}

// writeLog writes the log and the snapshot's file.
func (s *Start) writeLog(dir Dir, logger *zap.Logger) error {
	state := stateAt(s.Snapshot, s.State)
	log := dir.log(logger)
	if err := log.Create(s.Identity, nil); err != nil {
		return err
	}
	if _, err := log.Open(s.Identity, 0); err != nil {
		return err
	}
	err := log.SaveReceived(s.Snapshot, state)
	if err == nil && len(s.Entries) > 0 {
		err = log.Save(state, s.Entries)
	}
	return errors.Join(err, log.Close())
}

// stateAt returns the state of a log that begins after a snapshot. before is the last state, or nil. A member has not
// voted in a term that it did not know.
func stateAt(snapshot *raftpb.Snapshot, before *raftpb.HardState) *raftpb.HardState {
	at := snapshot.GetMetadata()
	state := &raftpb.HardState{Term: new(before.GetTerm()), Vote: new(before.GetVote()), Commit: new(max(before.GetCommit(), at.GetIndex()))}
	if at.GetTerm() > before.GetTerm() {
		state.Term, state.Vote = new(at.GetTerm()), new(uint64(0))
	}
	return state
}

// log returns the log in d, which is not open. It keeps all files.
func (d Dir) log(logger *zap.Logger) *disk.WAL {
	return disk.New(disk.Options{WALDir: d.WAL, SnapDir: d.Snap(), Logger: logger})
}

// rename durably renames a file or a directory. Unlike os.Rename, it replaces an empty directory.
func rename(from, to string) error {
	if err := syscall.Rename(from, to); err != nil {
		return fmt.Errorf("cannot rename %s to %s: %w", from, to, err)
	}
	return errors.Join(syncDir(filepath.Dir(to)), syncDir(filepath.Dir(from)))
}

func syncDir(path string) error {
	if err := fsutil.Sync(path); err != nil {
		return fmt.Errorf("datadir: %w", err)
	}
	return nil
}
