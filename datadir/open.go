// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/replica"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/past"
	"keelson.io/keelson/sqlstore/sqldb"
)

// Stopped is a member that does not run, open for reading. Nothing in its directories is ever written. Recovery, an
// upgrade of the schema and the replay of the WAL happen in a private copy, which is only made if one of them is
// needed.
type Stopped struct {
	// Member describes the current store as it is before Replay.
	Member
	// Path is a file that alone holds this store. It must only be read, unless Copy has been called.
	Path string
	// Entries follow the store in the WAL. LogErr says why the WAL does not continue the store, which may then lack
	// acknowledged writes.
	Entries []*raftpb.Entry
	LogErr  error

	dir     Dir
	log     *disk.Recovered // nil after LogErr
	lock    *os.File
	scratch scratch
	copied  bool
	named   bool // see OpenStoppedStore

	minLeaseTTL int64 // for Replay; 0 is the default
}

// OpenStopped opens the current store of a member for reading. It works on a read-only disk. keelson can't start before
// Close. Copies go below tempDir; "" is the system's directory for temporary files.
//
// Errors: fs.ErrNotExist, ErrNoStore, disk.ErrHeld and boltfile.ErrInUse if a server runs, one that says why the
// current store is unknown, and those of corrupt stores. A missing or corrupt WAL is LogErr.
func (d Dir) OpenStopped(ctx context.Context, tempDir string) (*Stopped, error) {
	return d.open(ctx, tempDir, false)
}

// OpenStoppedStore is OpenStopped for an operator who has named keelson's store itself. A directory that does not tell
// which store is current is then LogErr. Errors: also ErrNewer.
func (d Dir) OpenStoppedStore(ctx context.Context, tempDir string) (*Stopped, error) {
	return d.open(ctx, tempDir, true)
}

func (d Dir) open(ctx context.Context, tempDir string, named bool) (*Stopped, error) {
	lock, err := d.lockMember(fsutil.Shared) // which disk.LockDir excludes, and other readers do not
	if err != nil {
		return nil, err
	}
	s := &Stopped{dir: d, lock: lock, scratch: scratch{parent: tempDir}, named: named}
	if err := s.open(ctx); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// noMember returns the error for a directory without a store.
func (d Dir) noMember() error {
	if err := d.CheckCreated(); err != nil {
		return err
	}
	return fmt.Errorf("%s holds no member (%w and no etcd store). Pass the directory that the server uses as its --data-dir",
		d.Data, ErrNoStore)
}

func (s *Stopped) open(ctx context.Context) error {
	d := s.dir
	v, err := d.current(ctx, func() (ownStore, error) { return s.readOwn(ctx) })
	switch {
	case s.named && errors.Is(err, errUndecided):
		v.kind = Keelson
	case err != nil:
		return err
	case s.named && v.kind == Etcd:
		return fmt.Errorf("%s: %w. Pass etcd's store %s instead. To read keelson's older store anyway, "+
			"copy it to another directory and pass the copy",
			d.Store(), ErrNewer, d.Backend())
	}
	path := d.Store()
	if s.Kind = v.kind; v.kind == Keelson {
		own, err := s.readOwn(ctx)
		if err != nil {
			return err
		}
		s.State = own.State
	} else {
		path = d.Backend()
		content, err := boltfile.Inspect(path)
		if errors.Is(err, fs.ErrNotExist) {
			return d.noMember()
		}
		if err != nil {
			return d.explain(err)
		}
		s.State = content.State
		s.StorageVersion = content.StorageVersion
		s.Path = path
		s.copied = false
	}
	info, err := os.Stat(path)
	if err != nil {
		return fmt.Errorf("datadir: %w", err)
	}
	s.StoreBytes = info.Size()
	s.ClusterVersion = s.State.Settings[sqldb.SettingClusterVersion].Text
	if s.LogErr = s.measureLog(d); s.LogErr != nil {
		return nil
	}
	if s.log, err = d.logAfter(&s.State); err == nil {
		if s.Entries, err = s.log.Entries(s.State.AppliedIndex); err != nil {
			return err
		}
	} else if d.isRestoring(ctx) {
		s.LogErr = fmt.Errorf("the member in %s has received a newer store from another member, but has not installed it yet. "+
			"Start keelson on the data directory, stop it, and retry", d.Data)
	} else {
		s.LogErr = d.misfit(path, err)
	}
	return nil
}

// readOwn reads keelson's store, in its place if it needs no recovery.
func (s *Stopped) readOwn(ctx context.Context) (ownStore, error) {
	if s.Path == "" {
		var err error
		if s.Path, err = filepath.EvalSymlinks(s.dir.Store()); err != nil { // for the files beside it
			return ownStore{}, err
		}
		whole, err := sqldb.IsWhole(s.Path)
		if err == nil && !whole {
			err = s.copyOwn(ctx)
		}
		if err != nil {
			return ownStore{}, err
		}
	}
	return readAlone(ctx, s.Path)
}

// copyOwn recovers the store as a start would. In a copy of a running member, SQLite's -wal file may end after raft's
// WAL, and is then dropped. It is kept if the operator has named the store, or if no start could use the WAL.
func (s *Stopped) copyOwn(ctx context.Context) error {
	if _, ok, _ := s.dir.lastEntry(); ok && !s.named { // LogErr has the error
		err := s.copyBy(func(o sqldb.Options) error {
			o.LastEntry = s.dir.lastEntry
			return sqldb.CopyStopped(ctx, s.Path, o)
		})
		if !errors.Is(err, sqldb.ErrTornCopy) {
			return err
		}
	}
	return s.copyBy(func(o sqldb.Options) error { return sqldb.CopyStopped(ctx, s.Path, o) })
}

// copyBy has write make the private copy.
func (s *Stopped) copyBy(write func(o sqldb.Options) error) error {
	path, err := s.scratch.file()
	if err == nil {
		err = write(sqldb.Options{Path: path, Clock: clockwork.NewRealClock()})
	}
	if err != nil {
		return fmt.Errorf("cannot read a temporary copy of the store %s: %w", s.Path, err)
	}
	s.Path = path
	s.copied = true
	return nil
}

// Copy makes Path a private keelson database of the current schema, which the caller may open. It is gone after Close.
func (s *Stopped) Copy(ctx context.Context) error {
	if s.copied {
		return nil
	}
	if s.Kind == Keelson {
		return s.copyOwn(ctx)
	}
	// A store that keelson could not take over is still worth reading, with the members that it names itself.
	_, members, _ := s.readLog(s.dir)
	return s.copyBy(func(o sqldb.Options) error { return boltfile.Import(ctx, s.Path, members, o) })
}

// CopyHistory is Copy with the history of objects beside the database. It must come before Replay.
func (s *Stopped) CopyHistory(ctx context.Context) error {
	if err := s.Copy(ctx); err != nil || s.Kind != Keelson {
		return err
	}
	store, err := filepath.EvalSymlinks(s.dir.Store())
	if err != nil {
		return err
	}
	err = past.Copy(ctx, sqlstore.HistoryPath(store), sqlstore.HistoryPath(s.Path))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ELOOP) { // a member does not follow a link, either
		return nil
	}
	return err
}

// CopyBackend returns a private copy of the etcd's store at path, for etcd's own code, which writes to its file. The
// copy is gone after Close.
func (s *Stopped) CopyBackend(ctx context.Context, path string) (string, error) {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return "", err
	}
	to, err := s.scratch.file()
	if err != nil {
		return "", err
	}
	return to, sqldb.CopyFiles(ctx, path, to)
}

// Replay makes Path a store that has the writes of Entries, too. users must be new; it refuses the same requests as the
// member did. left counts the last entries, of which only the other members know whether they are committed.
func (s *Stopped) Replay(ctx context.Context, users sqlstore.Authority) (left int, err error) {
	if len(s.Entries) == 0 {
		return 0, nil
	}
	if err := s.Copy(ctx); err != nil {
		return 0, err
	}
	r, err := replica.OpenReplayer(ctx, replica.ReplayOptions{
		Store: sqlstore.Options{
			DB:           sqldb.Options{Path: s.Path, Clock: clockwork.NewRealClock()},
			History:      past.KeepAll,
			Authority:    users,
			NoCompaction: true,
			NoApplyTimes: s.Kind == Etcd,
			MinLeaseTTL:  s.minLeaseTTL,
		},
		// The member's --max-learners is not in its files.
		MaxLearners: math.MaxInt,
		// A stopped member is often read because its files are corrupt. Without compactions the replay adds nothing to
		// the history of objects, and an entry that needs a corrupt row fails by itself.
		IgnoreNonFatalErrors: true,
	})
	if err != nil {
		return 0, err
	}
	left, err = r.ApplyWAL(ctx, s.MemberID, s.log.HardState.GetCommit(), s.Entries)
	closeErr := r.Close(ctx) // after a failure of the disk, it is the same error
	if err = errors.Join(cmp.Or(err, closeErr), context.Cause(ctx)); err != nil {
		return 0, fmt.Errorf("cannot replay the WAL of %s on a temporary copy of the store: %w", s.dir.Data, err)
	}
	return left, nil
}

// Close removes the copies, and lets keelson start.
func (s *Stopped) Close() error { return errors.Join(s.scratch.remove(), s.lock.Close()) }

// OfStore returns the directories of the member whose store is the file at path, under any name, or false if the file
// is not in a member's directory.
func OfStore(path string) (Dir, bool) {
	file, err := os.Stat(path)
	if err != nil {
		return Dir{}, false
	}
	// A directory of the member may be a link to another disk, so any name on the way to the file can be the member's.
	names := []string{path}
	for target, err := os.Readlink(path); err == nil; target, err = os.Readlink(path) {
		if dir, _ := filepath.Split(path); !filepath.IsAbs(target) {
			target = dir + target // Join would drop a link before ".."
		}
		path = target
		names = append(names, target)
	}
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		names = append(names, resolved)
	}
	for _, name := range slices.Backward(names) {
		d := New(filepath.Join(name, "../../.."), "")
		if store, err := os.Stat(d.Store()); err == nil && os.SameFile(file, store) {
			return d, true
		}
	}
	return Dir{}, false
}
