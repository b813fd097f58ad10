// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
)

// StoreFile is an SQLite file that a command reads.
type StoreFile struct {
	Path  string
	InUse bool // a member writes to it
	Close func() error
}

// versions opens the file as a Source, which then owns it. After an error, the file is closed.
func (f *StoreFile) versions(ctx context.Context) (*versions.Store, error) {
	store, err := versions.OpenStore(ctx, sqldb.Options{Path: f.Path, Clock: clockwork.NewRealClock()}, f.Close)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return store, nil
}

// OpenStore returns the store that the flags name. prepare makes the copies of a stopped member that the caller needs.
func (o *Flags) OpenStore(ctx context.Context, prepare func(*datadir.Stopped, context.Context) error) (*StoreFile, error) {
	if o.dataDir != "" && o.Snapshot != "" {
		return nil, errBothSources
	}
	o.dropUnusedWALDir()
	if o.Snapshot != "" {
		return o.openSnapshot(ctx, o.Snapshot)
	}
	if o.dataDir == "" {
		return temporaryStore(ctx, o.TempDir, func(_, path string) error { return o.download(ctx, path) })
	}
	dir := datadir.New(o.dataDir, o.walDir)
	member, err := dir.OpenStopped(ctx, o.TempDir)
	switch {
	case errors.Is(err, disk.ErrHeld):
		return &StoreFile{Path: dir.Store(), InUse: true, Close: func() error { return nil }}, nil
	case errors.Is(err, boltfile.ErrInUse):
		return nil, fmt.Errorf("%w\nConnect to a running member with --endpoints instead of passing --data-dir", err)
	case err != nil:
		return nil, SpaceError(err)
	}
	if err = prepare(member, ctx); err == nil {
		err = Replay(ctx, member, o.env.Err)
	}
	if err != nil {
		return nil, errors.Join(SpaceError(err), member.Close())
	}
	return &StoreFile{Path: member.Path, Close: member.Close}, nil
}

// CopyUnlessCurrent copies a store that lacks this release's tables and views.
func CopyUnlessCurrent(member *datadir.Stopped, ctx context.Context) error {
	if member.Kind == datadir.Keelson {
		if older, err := sqldb.IsOlder(member.Path); err != nil || !older {
			return err
		}
	}
	return member.Copy(ctx)
}

// temporaryStore has write make a database in a temporary directory.
func temporaryStore(ctx context.Context, parent string, write func(dir, path string) error) (*StoreFile, error) {
	dir, err := fsutil.NewScratch(parent)
	if err != nil {
		return nil, err
	}
	file := &StoreFile{Path: filepath.Join(dir.Dir(), "keelson.db"), Close: dir.Remove}
	err = write(dir.Dir(), file.Path)
	if err == nil {
		err = upgrade(ctx, file.Path)
	}
	if err != nil {
		return nil, errors.Join(SpaceError(err), file.Close())
	}
	return file, nil
}

// upgrade gives the database of an older release the current tables and views.
func upgrade(ctx context.Context, path string) error {
	older, err := sqldb.IsOlder(path)
	if err != nil || !older {
		return err
	}
	o := sqldb.Options{Path: path, Clock: clockwork.NewRealClock()}
	return sqldb.Amend(ctx, o, func(*sqldb.Builder, *sqldb.State) error { return nil })
}

// openSnapshot returns a temporary copy of a snapshot.
func (o *Flags) openSnapshot(ctx context.Context, snapshot string) (*StoreFile, error) {
	return temporaryStore(ctx, o.TempDir, func(dir, path string) error { return o.copySnapshot(ctx, snapshot, dir, path) })
}

// download writes the store of a running member as a keelson database to path.
func (o *Flags) download(ctx context.Context, path string) error {
	client, _, err := o.connectToOne(ctx)
	if err != nil {
		return err
	}
	return errors.Join(DownloadNative(ctx, o.env, client, path), client.Close())
}

func (o *Flags) copySnapshot(ctx context.Context, snapshot, dir, path string) error {
	return o.s3.WithSnapshot(ctx, snapshot, Reading{TempDir: dir}, func(s *Snapshot) error { return s.WriteStore(ctx, path) })
}

// convert makes a keelson database at path of a file that is etcd's. For any other file it calls take.
func convert(ctx context.Context, file, path string, take func() error) error {
	etcd, err := boltfile.IsBackend(file)
	if err != nil {
		return err
	}
	if !etcd {
		return take()
	}
	return boltfile.Import(ctx, file, nil, sqldb.Options{Path: path, Clock: clockwork.NewRealClock()})
}

var errBothSources = errors.New("--data-dir and --snapshot can't be used together")
