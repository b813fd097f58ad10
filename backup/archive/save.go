// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"time"

	"github.com/klauspost/compress/zstd"

	"keelson.io/keelson/sqlstore/boltfile"
)

// pageUnit divides the size of every bbolt file and of every SQLite file, so that a SHA-256 at its end can be told from
// the file, as etcdutl does.
const pageUnit = 512

// database is an open file to be stored.
type database struct {
	*os.File
	format Format
	size   int64  // without a SHA-256 at the end
	sum    []byte // that SHA-256, or nil
}

var errWrongHash = errors.New("the file does not match the SHA-256 at its end")

// openDatabase opens a keelson database or an etcd backend file. If a SHA-256 is at its end, it checks it.
func openDatabase(ctx context.Context, path string) (*database, error) {
	etcd, err := boltfile.IsBackend(path)
	if err != nil {
		return nil, fileError(err)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, fileError(err)
	}
	db := &database{File: f, format: FormatNative}
	if etcd {
		db.format = FormatEtcd
	}
	if err := db.measure(ctx); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return db, nil
}

// measure finds out the size.
func (db *database) measure(ctx context.Context) error {
	info, err := db.Stat()
	if err != nil {
		return fileError(err)
	}
	db.size = info.Size()
	if db.size%pageUnit != sha256.Size {
		return nil
	}
	db.size, db.sum = db.size-sha256.Size, make([]byte, sha256.Size)
	if _, err := db.ReadAt(db.sum, db.size); err != nil {
		return fileError(err)
	}
	body := db.body()
	_, err = io.Copy(io.Discard, &reader{ctx: ctx, r: body})
	return cmp.Or(body.err, fileError(err))
}

// RemoveSum compares a database file with the SHA-256 at its end, if there is one, and removes the SHA-256. Errors:
// ErrDamaged, ctx's, or one of the file system.
func RemoveSum(ctx context.Context, path string) error {
	db, err := openDatabase(ctx, path)
	if err != nil {
		return err
	}
	return errors.Join(db.Close(), fileError(os.Truncate(path, db.size)))
}

// CopyFile copies a keelson database file to path, which must not exist. After an error there is no copy. Errors:
// ctx's, ErrNoSpace, fs.ErrExist, or another one of the file system.
func CopyFile(ctx context.Context, from, path string) error {
	in, err := os.Open(from)
	if err != nil {
		return fileError(err)
	}
	defer func() { _ = in.Close() }() // it was only read
	out, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return fileError(err)
	}
	_, err = io.Copy(out, &reader{ctx: ctx, r: in})
	if err = errors.Join(err, out.Close()); err != nil {
		return fileError(errors.Join(err, os.Remove(path)))
	}
	return nil
}

// body returns the database without a SHA-256 at its end. Each pass is compared with that hash, because a bad disk may
// change the file between two passes.
func (db *database) body() *gate {
	content := io.Reader(io.NewSectionReader(db, 0, db.size))
	if db.sum == nil {
		return &gate{r: content, atEnd: func() error { return nil }}
	}
	sum := sha256.New()
	return &gate{r: io.TeeReader(content, sum), atEnd: func() error {
		if !bytes.Equal(sum.Sum(nil), db.sum) {
			return fmt.Errorf("%w: %w", ErrDamaged, errWrongHash)
		}
		return nil
	}}
}

// encode writes the body of a database in the form in which it is stored.
func (f Format) encode(w io.Writer, body io.Reader) error {
	if f == FormatEtcd {
		sum := sha256.New()
		if _, err := io.Copy(io.MultiWriter(w, sum), body); err != nil {
			return err
		}
		_, err := w.Write(sum.Sum(nil))
		return err
	}
	compressor, err := zstd.NewWriter(w, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(windowBytes))
	if err != nil {
		return err
	}
	_, err = io.Copy(compressor, body)
	return errors.Join(err, compressor.Close())
}

// windowBytes is how far back zstd looks for repetitions. Writing and reading need a few times as much memory.
const windowBytes = 4 << 20

// save is Append for a snapshot that admit accepts. The manifest that admit sees does not have the size and the hash
// yet. After an error there is no snapshot.
func save(ctx context.Context, place Place, path string, o Origin, admit func(m *Manifest) error) (*Manifest, error) {
	db, err := openDatabase(ctx, path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = db.Close() }() // it was only read
	m := newManifest(o, db.format)
	survey := m.survey
	if db.format == FormatNative {
		survey = m.verifyAndSurvey // a restore would refuse what this refuses
	}
	if err := survey(ctx, db.Name()); err != nil {
		return nil, err
	}
	if err := admit(m); err != nil {
		return nil, err
	}
	body := db.body()
	if err := m.put(ctx, place, body, db.size); err != nil {
		return nil, cmp.Or(body.err, err)
	}
	return m.seal(ctx, place)
}

// newManifest returns the manifest of a new snapshot, which describes no data yet.
func newManifest(o Origin, format Format) *Manifest {
	m := &Manifest{Version: manifestVersion, Name: newName(o), Format: format, Origin: o}
	m.Time = o.Time.UTC().Truncate(time.Second)
	return m
}

// seal reads back the data that put has stored, and then stores the manifest. After an error it removes both.
func (m *Manifest) seal(ctx context.Context, place Place) (*Manifest, error) {
	m.encryptTo(place.keys)
	if err := m.ReadBack(ctx, place); err != nil {
		return nil, errors.Join(err, m.withdraw(ctx, place))
	}
	text, err := m.encode()
	if err != nil {
		return nil, fmt.Errorf("archive: %w", err)
	}
	if err := place.Put(ctx, m.Name+manifestSuffix, bytes.NewReader(text)); err != nil {
		return nil, errors.Join(err, m.withdraw(ctx, place))
	}
	return m, nil
}

// withdrawTimeout is how long a save that has failed tries to remove what it has stored.
const withdrawTimeout = 10 * time.Second

// withdraw removes what save has stored, also if ctx has ended. No list shows data without a manifest. If the manifest
// was being stored, the place may have it.
func (m *Manifest) withdraw(ctx context.Context, place Place) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), withdrawTimeout)
	defer cancel()
	return Remove(ctx, place, Snapshot{Name: m.Name, Format: m.Format})
}

// dataName returns the name of the data's object.
func (m *Manifest) dataName() string { return m.Name + m.Format.suffix() }

// digest hashes what is read through it.
type digest struct {
	r   io.Reader
	sum hash.Hash
	n   int64
}

// Read implements io.Reader.
func (d *digest) Read(p []byte) (int, error) {
	n, err := d.r.Read(p)
	d.sum.Write(p[:n])
	d.n += int64(n)
	return n, err
}

// String returns the hash in hexadecimal.
func (d *digest) String() string { return hex.EncodeToString(d.sum.Sum(nil)) }
