// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
)

// Hash names what a snapshot's bytes were compared with.
type Hash string

// The hashes.
const (
	HashOfManifest Hash = "the SHA-256 in its manifest"
	HashAtEnd      Hash = "the SHA-256 at its end"
	HashOfRows     Hash = "the stored sum of its rows"
	// HashNone says that a changed value would not have been noticed.
	HashNone Hash = ""
)

// File is the database of a Source: a keelson database, or an etcd backend file with or without a SHA-256 at its end.
type File struct {
	Path   string
	Format Format
	// Hash is what the content was found to match. If it is HashNone, Doubt says why.
	Hash  Hash
	Doubt string
	// NeverHashed says that the file has lost no hash: the release that wrote it stored none.
	NeverHashed bool

	source    *Source
	original  string    // the object, if Path may be an upgraded copy of it
	size      int64     // of the object
	modified  time.Time // of the object, zero if it is not known
	described *Manifest
	remove    func() error
}

// OpenOptions say how Open reads a snapshot.
type OpenOptions struct {
	// TempDir takes the database, unless the object is a plain file. Empty: that of the system.
	TempDir string
	// IgnoreWrongHash makes a wrong SHA-256 at the end of a file count as none, as etcdutl's --skip-hash-check does.
	IgnoreWrongHash bool
	// Whole, if it is not nil, is called for a plain SQLite file, whose newest writes may be in other files. It returns
	// a file that has all of them, and a function that releases it.
	Whole func(path string) (whole string, release func() error, err error)
}

// Open returns the database of the snapshot, compared with the best hash that it has. What the object is, its first
// bytes decide: a database, plain or compressed by gzip, zstd or zip, and perhaps encrypted by age. The caller must
// close the file. Errors: ErrDamaged, ErrNoKey, ErrNoSpace, ctx's, one of the location, or one that says why the object
// is no snapshot.
func (s *Source) Open(ctx context.Context, o OpenOptions) (_ *File, err error) {
	f := &File{source: s, remove: func() error { return nil }}
	if m := s.Manifest; m != nil {
		f.Format = m.Format
		f.Hash = HashOfManifest
		if f.Path, f.remove, err = m.Database(ctx, s.Place, o.TempDir); err != nil {
			return nil, err
		}
		return f, nil
	}
	if err = f.fetch(ctx, o); err == nil {
		err = f.check(ctx, o)
	}
	if err == nil && s.beside != nil {
		_, err = f.Describe(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// fetch finds or makes the database file of an object without a manifest.
func (f *File) fetch(ctx context.Context, o OpenOptions) error {
	body, err := f.source.Place.Open(ctx, f.source.object)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }() // it was only read
	object := io.Reader(&counter{body, &f.size})
	if file, ok := body.(*os.File); ok {
		if plain, err := f.inPlace(file, o); plain || err != nil {
			return err
		}
		object = file
	}
	dir, err := fsutil.NewScratch(o.TempDir)
	if err != nil {
		return fileError(err)
	}
	u := &unpacker{ctx: ctx, dir: dir.Dir(), ring: f.source.Place.keys}
	if m := f.source.beside; m != nil {
		u.recipients = m.Recipients
	}
	f.Path = u.path()
	f.remove = dir.Remove
	return u.unpack(object)
}

// inPlace takes a file where it is, if it is a database.
func (f *File) inPlace(file *os.File, o OpenOptions) (plain bool, err error) {
	info, err := file.Stat()
	if err != nil {
		return false, fileError(err)
	}
	f.size = info.Size()
	f.modified = info.ModTime()
	head, err := io.ReadAll(io.NewSectionReader(file, 0, headBytes))
	if err != nil {
		return false, fileError(err)
	}
	f.Path = file.Name()
	if kindOf(head) == kindSQLite && o.Whole != nil {
		whole, release, err := o.Whole(f.Path)
		if err != nil {
			return false, err
		}
		f.original = f.Path
		f.Path = whole
		f.remove = release
	}
	return kindOf(head).isDatabase(), nil
}

// counter counts the bytes that are read.
type counter struct {
	io.Reader
	n *int64
}

// Read implements io.Reader.
func (c *counter) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	*c.n += int64(n)
	return n, err
}

// check compares the database with its own hash.
func (f *File) check(ctx context.Context, o OpenOptions) error {
	db, err := openDatabase(ctx, f.Path)
	if errors.Is(err, errWrongHash) && o.IgnoreWrongHash {
		if etcd, _ := boltfile.IsBackend(f.Path); etcd {
			f.Format = FormatEtcd
			f.Doubt = errWrongHash.Error()
			return nil
		}
	}
	if err != nil {
		return err
	}
	defer func() { _ = db.Close() }() // it was only read
	switch f.Format = db.format; {
	case db.format == FormatNative:
		if err := f.checkRows(ctx); err != nil {
			return err
		}
	case db.sum != nil:
		f.Hash = HashAtEnd
	case db.size%pageUnit == 0:
		f.Doubt = "the file has no hash, because it is either a copy of etcd's member/snap/db or a truncated snapshot"
	default:
		f.Doubt = "the file has no complete hash, because it was truncated or something was appended to it"
	}
	if f.Hash == HashNone {
		_, err = Inspect(ctx, f.Path) // a file that lacks pages is more than doubtful
	}
	return err
}

// checkRows compares a keelson database with the sum of its rows.
func (f *File) checkRows(ctx context.Context) error {
	state, err := sqldb.Verify(ctx, f.Path, nil)
	if err != nil {
		return explainSQLite(err)
	}
	if f.NeverHashed, err = sqldb.PredatesSum(cmp.Or(f.original, f.Path)); err != nil {
		return err
	}
	switch {
	case f.NeverHashed:
		f.Doubt = "the file has no hash, because the release that wrote it did not store a checksum of the rows"
	case !state.HasSum():
		f.Doubt = "the file has no hash, because the checksum of its rows was deleted"
	default:
		f.Hash = HashOfRows
	}
	return nil
}

// explainSQLite is damaged for a file that may be a good database of another program.
func explainSQLite(err error) error {
	if errors.Is(err, sqldb.ErrForeignFile) {
		return fmt.Errorf("%w. If this is a k3s database, see 'keelsonctl migrate --help'", err)
	}
	return damaged(err)
}

// Describe reads all rows, and returns the manifest if they are what it describes. Without a manifest, it returns one
// of version 0. Its time and cluster id are then those in the name, if Append has made the name. Otherwise the time is
// that of the file, if there is one. Errors are Scan's.
func (f *File) Describe(ctx context.Context) (*Manifest, error) {
	if f.described != nil {
		return f.described, nil
	}
	s := f.source
	info, err := os.Stat(f.Path)
	if err != nil {
		return nil, fileError(err)
	}
	m := &Manifest{Name: s.object, Format: f.Format, Size: f.size, DatabaseSize: info.Size()}
	if err := m.survey(ctx, f.Path); err != nil {
		return nil, err
	}
	name, _, _ := strings.Cut(s.object, ".")
	taken, cluster, named := parseName(name)
	switch claimed := cmp.Or(s.Manifest, s.beside); {
	case claimed != nil && claimed.describes(m):
		lineage := m.Lineage
		*m = *claimed
		if !m.encrypted() {
			m.Lineage = lineage // the manifest may have none
		}
	case claimed != nil && !s.copied:
		return nil, claimed.notAbout(m)
	case claimed == nil && named:
		m.Time = taken
		m.ClusterID = cluster
	default:
		if claimed != nil {
			s.warn("the content of the file %s differs from the snapshot %s", s.object, claimed.Name)
		}
		m.Time = f.modified.UTC().Truncate(time.Second)
	}
	f.described = m
	return m, nil
}

// Verify is Describe, and checks that a member could load a keelson database.
func (f *File) Verify(ctx context.Context) (*Manifest, error) {
	m, err := f.Describe(ctx)
	if err != nil || f.Format != FormatNative {
		return m, err
	}
	if err := sqlstore.VerifySnapshot(ctx, f.Path, m.RaftIndex); err != nil {
		return nil, cmp.Or(ctx.Err(), fmt.Errorf("%w: %w", ErrDamaged, err))
	}
	return m, nil
}

// Close removes the temporary files.
func (f *File) Close() error { return f.remove() }
