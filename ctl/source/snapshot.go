// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/repair"
)

// Reading says how a command reads a snapshot.
type Reading struct {
	TempDir string
	// needsHash refuses a file that lacks its hash, unless skipHashCheck is set. Other commands warn of it.
	needsHash, skipHashCheck bool
	// AllowUnchecked is --allow-unchecked.
	AllowUnchecked bool
	hasWAL         bool // see WithBase
}

// RequireHash makes the command refuse a file without a hash, and adds the flag that allows one.
func (r *Reading) RequireHash(f *pflag.FlagSet) {
	r.needsHash = true
	f.BoolVar(&r.skipHashCheck, "skip-hash-check", false,
		"As in etcdutl: accept a file whose hash is missing or wrong, such as a copy of etcd's member/snap/db.")
}

// Snapshot is what an argument SNAPSHOT names.
type Snapshot struct {
	*archive.Source
	Reading
	env       *cli.Env
	locations *Locations
	Arg       string
	// Salvaged is set if it was made of a corrupt file.
	Salvaged *Salvaged
	// Unchecked has the keys of the large values that nothing could check, if it is a bbolt file without a hash.
	Unchecked []string
	file      *archive.File // once it is open
}

// WithSnapshot passes the snapshot that an argument names to fn. Every command that takes one goes through here.
func (p *Locations) WithSnapshot(ctx context.Context, arg string, r Reading, fn func(s *Snapshot) error) error {
	source, err := p.find(ctx, arg)
	if err != nil {
		return err
	}
	s := &Snapshot{Source: source, Reading: r, env: p.env, locations: p, Arg: arg}
	err = fn(s)
	if s.file != nil {
		err = errors.Join(err, s.file.Close())
	}
	for _, text := range s.Warnings {
		p.env.Warn(text)
	}
	return err
}

// find returns the snapshot that an argument names. A file is always itself, whatever its name.
func (p *Locations) find(ctx context.Context, arg string) (*archive.Source, error) {
	if _, err := os.Lstat(arg); err == nil && !strings.HasPrefix(strings.ToLower(arg), s3Scheme) {
		return p.findFile(ctx, arg)
	}
	local, err := isLocal(arg)
	if err != nil {
		return nil, err
	}
	dir, name := filepath.Split(arg)
	namesBucketOrPrefix := name == "" || strings.EqualFold(dir, s3Scheme)
	if !local && namesBucketOrPrefix {
		return nil, notSnapshotError(arg)
	}
	if dir == "" {
		dir = "."
	}
	place, err := p.OpenExisting(ctx, dir)
	if err != nil {
		return nil, err
	}
	var source *archive.Source
	if name == archive.LatestName {
		source, err = findLatest(ctx, place)
	} else {
		source, err = archive.Find(ctx, place, name)
	}
	if errors.Is(err, fs.ErrNotExist) {
		others, _ := archive.Others(ctx, place) // they only add to the error
		if name == archive.LatestName && len(others) > 0 {
			return nil, fmt.Errorf("there is no snapshot %s. The snapshots in that backup location have no manifests, "+
				"so keelsonctl cannot determine which is the latest. Pass a snapshot file by name, such as %s",
				arg, dir+others[len(others)-1])
		}
		return nil, fmt.Errorf("there is no snapshot %s", arg)
	}
	if err != nil {
		return nil, fmt.Errorf("snapshot %s: %w", arg, err)
	}
	return source, nil
}

// findFile is find for a path that exists. The manifest of a link is beside its target.
func (p *Locations) findFile(ctx context.Context, arg string) (*archive.Source, error) {
	switch info, err := os.Stat(arg); {
	case err != nil:
		return nil, fmt.Errorf("the symbolic link %s does not lead to a file: %w", arg, err)
	case info.IsDir():
		return nil, notSnapshotError(arg)
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s is a pipe or a device. Write the snapshot to a regular file, and pass that file", arg)
	}
	path, err := filepath.EvalSymlinks(arg)
	if err != nil {
		return nil, err
	}
	dir := filepath.Dir(path)
	if !filepath.IsAbs(dir) {
		dir = "./" + dir // or its name might look like a URL
	}
	place, err := p.open(ctx, archive.Location{Dir: dir})
	if err != nil {
		return nil, err
	}
	source, err := archive.FindObject(ctx, place, filepath.Base(path))
	if err != nil {
		return nil, fmt.Errorf("snapshot %s: %w", arg, err)
	}
	return source, nil
}

func notSnapshotError(arg string) error {
	return fmt.Errorf("%s is a backup location, not a snapshot. Pass a snapshot in that location, such as %s/%s",
		arg, strings.TrimRight(arg, "/"), archive.LatestName)
}

// Database returns the snapshot's database, which was compared with its hash.
func (s *Snapshot) Database(ctx context.Context) (*archive.File, error) {
	if s.file != nil {
		return s.file, nil
	}
	isChecked := s.hasWAL
	mayLackHash := !s.needsHash || s.skipHashCheck
	if !isChecked && mayLackHash && s.Manifest == nil && isEtcdsOwn(s.Arg) { // before bbolt sees it
		if err := s.checkPages(ctx, s.Arg); err != nil {
			return nil, s.Failed(err)
		}
		isChecked = true
	}
	file, err := s.Open(ctx, archive.OpenOptions{
		TempDir: s.TempDir, IgnoreWrongHash: s.skipHashCheck,
		Whole: func(path string) (string, func() error, error) {
			if _, err := os.Stat(s.Arg); err == nil && filepath.Base(s.Arg) == filepath.Base(path) {
				path = s.Arg // without its links, the path may not show that it is in a data directory
			}
			return wholeStore(ctx, path, s.TempDir, s.env.Err)
		},
	})
	if err != nil {
		return nil, s.Failed(err)
	}
	s.file = file
	if file.Hash != archive.HashNone {
		return file, nil
	}
	if s.needsHash && !s.skipHashCheck && !file.NeverHashed {
		return nil, s.Failed(fmt.Errorf("%s. Corrupt values can't be detected in this file. To use it anyway, pass --skip-hash-check",
			file.Doubt))
	}
	s.env.Warn(fmt.Sprintf("the snapshot %s can't be checked for corrupt values: %s", s.Arg, file.Doubt))
	if !isChecked && file.Format == archive.FormatEtcd {
		return file, s.Failed(s.checkPages(ctx, file.Path))
	}
	return file, nil
}

// Failed adds the argument to an error of reading it.
func (s *Snapshot) Failed(err error) error {
	if err == nil {
		return nil
	}
	if dir, isStore := datadir.OfStore(s.Arg); isStore && datadir.IsDamage(err) {
		return fmt.Errorf("snapshot %s: %w\n%s\nRun 'keelsonctl doctor --data-dir %s' to find out what else can be restored. See %s",
			s.Arg, err, repair.First, cmdline.Quote(dir.Data), repair.Runbook)
	}
	return fmt.Errorf("snapshot %s: %w", s.Arg, SpaceError(err))
}

// Describe returns the manifest. If there is none, it reads the snapshot.
func (s *Snapshot) Describe(ctx context.Context) (*archive.Manifest, error) {
	if s.Manifest != nil {
		return s.Manifest, nil
	}
	file, err := s.Database(ctx)
	if err != nil {
		return nil, err
	}
	m, err := file.Describe(ctx)
	return m, s.Failed(err)
}

// WriteStore writes the snapshot as a keelson database to path.
func (s *Snapshot) WriteStore(ctx context.Context, path string) error {
	if s.Manifest != nil && s.Manifest.Format == archive.FormatNative {
		return s.Manifest.Fetch(ctx, s.Place, path) // needs no temporary file
	}
	file, err := s.Database(ctx)
	if err != nil {
		return err
	}
	return convert(ctx, file.Path, path, func() error { return archive.CopyFile(ctx, file.Path, path) })
}
