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
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/spf13/pflag"

	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/backend"
	"keelson.io/keelson/sqlstore/sqldb"
)

// reading says how a command reads a snapshot.
type reading struct {
	tempDir string
	// needsHash refuses a file without a hash, unless skipHashCheck is set. Other commands warn of it.
	needsHash, skipHashCheck bool
}

// requireHash makes the command refuse a file without a hash, and adds the flag that allows one.
func (r *reading) requireHash(f *pflag.FlagSet) {
	r.needsHash = true
	f.BoolVar(&r.skipHashCheck, "skip-hash-check", false,
		"As in etcdutl: take a file whose hash is missing or wrong, such as a copy of etcd's member/snap/db.")
}

// snapshot is what an argument SNAPSHOT names.
type snapshot struct {
	*archive.Source
	reading
	app  *app
	arg  string
	file *archive.File // once it is open
}

// withSnapshot passes the snapshot that an argument names to fn. Every command that takes one goes through here.
func (a *app) withSnapshot(ctx context.Context, p *places, arg string, r reading, fn func(s *snapshot) error) error {
	source, err := p.find(ctx, arg)
	if err != nil {
		return err
	}
	s := &snapshot{Source: source, reading: r, app: a, arg: arg}
	err = fn(s)
	if s.file != nil {
		err = errors.Join(err, s.file.Close())
	}
	for _, text := range s.Warnings {
		a.warn(text)
	}
	return err
}

// warn prints a warning. A command does not fail because nobody reads it.
func (a *app) warn(text string) { _, _ = fmt.Fprintln(a.err, "warning:", text) }

// find returns the snapshot that an argument names. A file is always itself, whatever its name.
func (p *places) find(ctx context.Context, arg string) (*archive.Source, error) {
	if _, err := os.Lstat(arg); err == nil && !strings.HasPrefix(strings.ToLower(arg), s3Scheme) {
		return findFile(ctx, arg)
	}
	local, err := isLocal(arg)
	if err != nil {
		return nil, err
	}
	dir, name := filepath.Split(arg)
	if !local && (name == "" || strings.EqualFold(dir, s3Scheme)) {
		return nil, isPlace(arg)
	}
	if dir == "" {
		dir = "."
	}
	place, err := p.openExisting(ctx, dir)
	if err != nil {
		return nil, err
	}
	source, err := archive.Find(ctx, place, name, time.Now())
	if errors.Is(err, fs.ErrNotExist) {
		others, _ := archive.Others(ctx, place) // they only add to the error
		if name == archive.LatestName && len(others) > 0 {
			return nil, fmt.Errorf("there is no snapshot %s, because no snapshot there has a manifest: name a file, such as %s", arg, dir+others[len(others)-1])
		}
		return nil, fmt.Errorf("there is no snapshot %s", arg)
	}
	if err != nil {
		return nil, fmt.Errorf("snapshot %s: %w", arg, err)
	}
	return source, nil
}

// findFile is find for a path that exists. The manifest of a link is beside its target.
func findFile(ctx context.Context, arg string) (*archive.Source, error) {
	switch info, err := os.Stat(arg); {
	case err != nil:
		return nil, fmt.Errorf("the link %s leads to no file: %w", arg, err)
	case info.IsDir():
		return nil, isPlace(arg)
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s is a pipe or a device: write the snapshot to a file, and name the file", arg)
	}
	path, err := filepath.EvalSymlinks(arg)
	if err != nil {
		return nil, err
	}
	dir := filepath.Dir(path)
	if !filepath.IsAbs(dir) {
		dir = "./" + dir // or its name might look like a URL
	}
	place, err := archive.Location{Dir: dir}.Open(clockwork.NewRealClock())
	if err != nil {
		return nil, err
	}
	source, err := archive.FindObject(ctx, place, filepath.Base(path))
	if err != nil {
		return nil, fmt.Errorf("snapshot %s: %w", arg, err)
	}
	return source, nil
}

func isPlace(arg string) error {
	return fmt.Errorf("%s is a place: name a snapshot in it, such as %s/%s", arg, strings.TrimRight(arg, "/"), archive.LatestName)
}

// open returns the snapshot's database, which was compared with its hash.
func (s *snapshot) open(ctx context.Context) (*archive.File, error) {
	if s.file != nil {
		return s.file, nil
	}
	file, err := s.Open(ctx, archive.OpenOptions{
		TempDir: s.tempDir, IgnoreWrongHash: s.skipHashCheck,
		Whole: func(path string) (string, func() error, error) {
			if _, err := os.Stat(s.arg); err == nil && filepath.Base(s.arg) == filepath.Base(path) {
				path = s.arg // without its links, the path may not show that it is in a data directory
			}
			return wholeStore(ctx, path, s.tempDir, s.app.err)
		},
	})
	if err != nil {
		return nil, s.failed(err)
	}
	s.file = file
	if file.Hash != archive.HashNone {
		return file, nil
	}
	if s.needsHash && !s.skipHashCheck {
		return nil, s.failed(fmt.Errorf("%s: a changed value would not be noticed: to take it all the same, give --skip-hash-check", file.Doubt))
	}
	s.app.warn(fmt.Sprintf("%s is not checked for changed values: %s", s.arg, file.Doubt))
	return file, nil
}

// failed adds the argument to an error of reading it.
func (s *snapshot) failed(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("snapshot %s: %w", s.arg, spaceError(err))
}

// describe returns the manifest. If there is none, it reads the snapshot.
func (s *snapshot) describe(ctx context.Context) (*archive.Manifest, error) {
	if s.Manifest != nil {
		return s.Manifest, nil
	}
	file, err := s.open(ctx)
	if err != nil {
		return nil, err
	}
	m, err := file.Describe(ctx)
	return m, s.failed(err)
}

// writeStore writes the snapshot as a keelson database to path.
func (s *snapshot) writeStore(ctx context.Context, path string) error {
	if s.Manifest != nil && s.Manifest.Format == archive.FormatNative {
		return s.Manifest.Fetch(ctx, s.Place, path) // needs no temporary file
	}
	file, err := s.open(ctx)
	if err != nil {
		return err
	}
	if file.Format == archive.FormatNative {
		return archive.CopyFile(ctx, file.Path, path)
	}
	return backend.Import(ctx, file.Path, sqldb.Options{Path: path, Clock: clockwork.NewRealClock()})
}
