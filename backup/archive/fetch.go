// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/klauspost/compress/zstd"

	"keelson.io/keelson/internal/fsutil"
)

// open returns the stored data. At its end, Read compares size and hash with the manifest's.
func (m *Manifest) open(ctx context.Context, place Place) (*stored, error) {
	body, err := place.Open(ctx, m.dataName())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: %s has a manifest, but its data file is missing (%w)", ErrDamaged, m.Name, err)
	}
	if err != nil {
		return nil, err
	}
	return &stored{digest: digest{r: &reader{ctx: ctx, r: body}, sum: sha256.New()}, manifest: m, body: body}, nil
}

// stored is the data of a snapshot as the place returns it.
type stored struct {
	digest
	manifest *Manifest
	body     io.Closer
}

// Read implements io.Reader.
func (s *stored) Read(p []byte) (int, error) {
	n, err := s.digest.Read(p)
	m := s.manifest
	switch {
	case s.n > m.Size:
		return 0, fmt.Errorf("%w: %s is larger than the %d bytes that its manifest records", ErrDamaged, m.dataName(), m.Size)
	case !errors.Is(err, io.EOF):
		return n, err
	case s.n == 0:
		return n, fmt.Errorf("%w: %s is empty", ErrDamaged, m.dataName())
	case s.n < m.Size:
		return n, fmt.Errorf("%w: %s is truncated to %d of %d bytes", ErrDamaged, m.dataName(), s.n, m.Size)
	case s.String() != m.SHA256:
		return n, fmt.Errorf("%w: %s has changed since it was stored. Its SHA-256 is %s, but its manifest records %s",
			ErrDamaged, m.dataName(), s, m.SHA256)
	}
	return n, err
}

// ReadBack compares the stored bytes of a snapshot with its manifest. It needs no key, and no temporary file. Errors:
// ErrDamaged, ctx's, or one of the location.
func (m *Manifest) ReadBack(ctx context.Context, place Place) error {
	s, err := m.open(ctx, place)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, s)
	return errors.Join(err, s.body.Close())
}

// Fetch writes the database file of a snapshot to path, which must not exist: an etcd snapshot with its SHA-256, or a
// keelson database. It checks the hash. After an error there is no file. Errors: ErrDamaged, ErrNoKey, ErrNoSpace,
// fs.ErrExist, ctx's, or one of the place.
func (m *Manifest) Fetch(ctx context.Context, place Place, path string) error {
	ring := place.keys
	if m.encrypted() && !ring.reads(m.Recipients) {
		return ring.noKey(m.Recipients)
	}
	s, err := m.open(ctx, place)
	if err != nil {
		return err
	}
	defer func() { _ = s.body.Close() }() // it was only read
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return fileError(err)
	}
	err = errors.Join(m.decode(f, s, ring), f.Sync(), f.Close())
	if err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

// decode writes the database of the stored data.
func (m *Manifest) decode(f *os.File, s *stored, ring keyring) error {
	written, err := m.copyDatabase(f, s, ring)
	// The hash tells more than what age and zstd find, and they may not have read the last bytes.
	if _, rest := io.Copy(io.Discard, s); rest != nil {
		return rest
	}
	var failed *fs.PathError
	switch {
	case errors.As(err, &failed):
		return fileError(err)
	case err != nil:
		return fmt.Errorf("%w: %s cannot be decoded (%w)", ErrDamaged, m.dataName(), err)
	case written != m.DatabaseSize:
		return fmt.Errorf("%w: the database in %s does not have the size of %d bytes that its manifest records",
			ErrDamaged, m.dataName(), m.DatabaseSize)
	}
	return nil
}

// copyDatabase decrypts and decompresses the stored data.
func (m *Manifest) copyDatabase(w io.Writer, r io.Reader, ring keyring) (written int64, err error) {
	if m.encrypted() {
		if r, err = ring.decrypt(r, m.Recipients); err != nil {
			return 0, err
		}
	}
	if m.Format == FormatNative {
		d, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(windowBytes))
		if err != nil {
			return 0, err
		}
		defer d.Close()
		r = d
	}
	return io.Copy(w, io.LimitReader(r, m.DatabaseSize+1))
}

// Database checks the hash of a snapshot and returns the path of its database file. The caller must call remove after
// the last use. A plain etcd snapshot in a folder is used where it is. Others are fetched into a temporary file in dir,
// which only the owner can read. Errors are Fetch's.
func (m *Manifest) Database(ctx context.Context, place Place, dir string) (path string, remove func() error, err error) {
	if place.dir != "" && m.Format == FormatEtcd && !m.encrypted() {
		return filepath.Join(place.dir, m.dataName()), func() error { return nil }, m.ReadBack(ctx, place)
	}
	tmp, err := fsutil.NewScratch(dir)
	if err != nil {
		return "", nil, fileError(err)
	}
	remove = tmp.Remove
	path = filepath.Join(tmp.Dir(), "db")
	if err := m.Fetch(ctx, place, path); err != nil {
		return "", nil, errors.Join(err, remove())
	}
	return path, remove, nil
}

// describes says whether the manifest has the content that a survey has found.
func (m *Manifest) describes(found *Manifest) bool {
	has, claims := found.Content, m.Content
	has.Encryption, claims.Encryption = cutAtColon(has.Encryption), cutAtColon(claims.Encryption)
	is, err := json.Marshal(has)
	want, wantErr := json.Marshal(claims)
	return err == nil && wantErr == nil && string(is) == string(want)
}

// notAbout returns the error for data that the manifest does not describe.
func (m *Manifest) notAbout(found *Manifest) error {
	return fmt.Errorf("%w: the manifest of %s does not match the data, which has revision %d and the hash %d",
		ErrDamaged, m.Name, found.Revision, found.HashKV)
}
