// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/spf13/cobra"
	"go.uber.org/zap"

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/backend"
)

func (a *app) snapshotCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "snapshot",
		Short: "Save, check, compare and restore snapshots",
		Long: `Save, check, compare and restore snapshots.

PLACE is a directory, or a folder of an S3 bucket as s3://BUCKET/FOLDER.
SNAPSHOT is one of:
  PLACE/NAME     a name that "snapshot ls PLACE" prints
  PLACE/latest   the newest snapshot in a place
  FILE           a file from "etcdctl snapshot save", or from VACUUM INTO

The credentials for S3 are those of --s3-credentials-file, or else the variables
AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.`,
	}
	p := addS3Flags(cmd.PersistentFlags())
	cmd.AddCommand(a.snapshotSave(p), a.snapshotList(p), a.snapshotStatus(p), a.snapshotVerify(p), a.snapshotDiff(p),
		a.snapshotPrune(p), a.snapshotRestore(p))
	return cmd
}

// latest is the name of the newest snapshot of a place.
const latest = "latest"

// snapshot is what an argument SNAPSHOT names: a file and its format, or a manifest and its place.
type snapshot struct {
	file     string
	format   archive.Format
	place    archive.Place
	manifest *archive.Manifest
}

// inFile returns the snapshot in a file without a manifest.
func inFile(ctx context.Context, path string) (*snapshot, error) {
	etcd, err := backend.IsBackend(path)
	if err != nil || etcd {
		return &snapshot{file: path, format: archive.FormatEtcd}, err
	}
	incomplete := func() bool {
		wal, err := os.Stat(path + "-wal")
		return err == nil && wal.Size() > 0
	}
	dir := datadir.New(filepath.Join(path, "../../.."), "")
	if incomplete() && dir.Store() == filepath.Clean(path) { // a member was killed, or copied while it ran
		err := errors.Join(dir.RecoverStore(ctx, clockwork.NewRealClock(), zap.NewNop()), dir.Own())
		if errors.Is(err, syscall.EROFS) {
			return nil, fmt.Errorf("%w\nCopy %s to a disk that can be written, and name the store in the copy", err, dir.Data)
		}
		if err != nil && !errors.Is(err, disk.ErrHeld) {
			return nil, err
		}
	}
	if incomplete() {
		return nil, fmt.Errorf("%[1]s lacks the writes in %[1]s-wal: copy both into one file with sqlite3 -readonly %[1]s \"VACUUM INTO 'copy.db'\", and name the copy", path)
	}
	_, err = archive.Inspect(ctx, path)
	return &snapshot{file: path, format: archive.FormatNative}, err
}

// find returns the snapshot that an argument names.
func (p *places) find(ctx context.Context, arg string) (*snapshot, error) {
	slash := strings.LastIndexByte(arg, '/')
	dir, name := arg[:slash+1], arg[slash+1:]
	if dir == "" {
		dir = "."
	}
	name, _, _ = strings.Cut(name, ".") // a name may come with the suffix of a file
	info, err := os.Stat(arg)
	isFile := err == nil && info.Mode().IsRegular()
	isDir := err == nil && info.IsDir()
	if _, err := os.Stat(filepath.Join(dir, name+".json")); err != nil && isFile {
		return inFile(ctx, arg)
	}
	place, err := p.openExisting(dir)
	if err != nil {
		return nil, err
	}
	var m *archive.Manifest
	if name == latest {
		m, err = archive.Latest(ctx, place, time.Now())
	} else {
		m, err = archive.ReadManifest(ctx, place, name)
	}
	if isFile && errors.Is(err, archive.ErrDamaged) {
		return inFile(ctx, arg) // a JSON file of someone else
	}
	if errors.Is(err, fs.ErrNotExist) && isDir {
		return nil, fmt.Errorf("%s is a place: name a snapshot in it, such as %s", arg, filepath.Join(arg, latest))
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("there is no snapshot %s", arg)
	}
	if err != nil {
		return nil, fmt.Errorf("snapshot %s: %w", arg, err)
	}
	return &snapshot{place: place, manifest: m}, nil
}

// fetch returns the path of the snapshot's database file. remove deletes the copy, if there is one.
func (s *snapshot) fetch(ctx context.Context, dir string) (path string, remove func() error, err error) {
	if s.manifest == nil {
		return s.file, func() error { return nil }, nil
	}
	path, remove, err = s.manifest.Database(ctx, s.place, dir)
	return path, remove, spaceError(err)
}

// addTempDir adds the flag of commands that need room for a database file.
func addTempDir(cmd *cobra.Command, dir *string) {
	cmd.Flags().StringVar(dir, "temp-dir", os.TempDir(), "Directory for temporary files, which are as large as the store.")
}
