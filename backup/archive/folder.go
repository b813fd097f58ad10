// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/internal/space"
)

// folder is a Backend in a file system.
type folder struct {
	dir   string
	clock clockwork.Clock
}

// unfinished begins the names of files that are being written.
const unfinished = ".unfinished-"

// unfinishedAge is the time since the last write after which such a file is removed. Whoever writes one writes all the
// time, and a program that is killed again and again during its snapshots must not fill the disk.
const unfinishedAge = time.Hour

// String implements Backend.
func (f *folder) String() string { return f.dir }

// Put implements Backend. It creates the folder if it does not exist. Folder and files are for the owner only, because
// they hold all secrets of a cluster. What root creates gets the owner of the directory that it is in.
func (f *folder) Put(ctx context.Context, name string, r io.Reader) error {
	if err := makeDir(f.dir); err != nil {
		return fileError(err)
	}
	if err := f.removeLeftovers(); err != nil {
		return err
	}
	file, err := os.CreateTemp(f.dir, unfinished) // its mode is 0600
	if err != nil {
		return fileError(err)
	}
	inheritOwner(file, f.dir)
	_, err = io.Copy(fsutil.PacedUncached(file), &reader{ctx: ctx, r: r})
	if err == nil {
		err = file.Sync()
		fsutil.Uncache(file) // or reading it back would only check the page cache
	}
	err = errors.Join(err, file.Close())
	if err == nil {
		err = os.Rename(file.Name(), filepath.Join(f.dir, name))
	}
	if err != nil {
		_ = os.Remove(file.Name()) // removeLeftovers tries again
		return fileError(err)
	}
	return fileError(fsutil.Sync(f.dir))
}

// removeLeftovers removes files that crashed programs were writing.
func (f *folder) removeLeftovers() error {
	entries, err := os.ReadDir(f.dir)
	if err != nil {
		return fileError(err)
	}
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), unfinished) {
			continue
		}
		if info, err := e.Info(); err == nil && f.clock.Since(info.ModTime()) > unfinishedAge {
			_ = os.Remove(filepath.Join(f.dir, e.Name())) // another user's file must not stop the backups
		}
	}
	return nil
}

// Open implements Backend.
func (f *folder) Open(_ context.Context, name string) (io.ReadCloser, error) {
	file, err := os.Open(filepath.Join(f.dir, name))
	if err != nil {
		return nil, fileError(err)
	}
	return file, nil
}

// Select implements Backend.
func (f *folder) Select(_ context.Context, q Query) ([]Object, error) {
	entries, err := os.ReadDir(f.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil // Put creates it
	}
	if err != nil {
		return nil, fileError(err)
	}
	var objects []Object
	for _, e := range entries {
		if q.isFull(objects) {
			break
		}
		if !q.has(e.Name()) {
			continue
		}
		info, err := os.Stat(filepath.Join(f.dir, e.Name())) // it may be a link
		if IsUnreadable(err) && e.Type() == fs.ModeSymlink {
			info, err = e.Info() // whoever opens it gets the error
		}
		if errors.Is(err, fs.ErrNotExist) {
			continue // removed since
		}
		if err != nil {
			return nil, fileError(err)
		}
		if info.Mode().IsRegular() || info.Mode().Type() == fs.ModeSymlink {
			objects = append(objects, Object{Name: e.Name(), Size: info.Size(), Modified: info.ModTime()})
		}
	}
	return objects, nil
}

// Remove implements Backend.
func (f *folder) Remove(_ context.Context, name string) error {
	if err := os.Remove(filepath.Join(f.dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fileError(err)
	}
	return nil
}

// OfLog implements Backend.
func (f *folder) OfLog() Backend {
	return &folder{dir: filepath.Join(f.dir, LogFolder), clock: f.clock}
}

// fileError marks the errors of a full disk.
func fileError(err error) error {
	if errors.Is(err, ErrNoSpace) {
		return err // of the reader that Put was given
	}
	if space.IsFull(err) {
		return fmt.Errorf("%w: %w", ErrNoSpace, err)
	}
	if err != nil {
		return fmt.Errorf("archive: %w", err)
	}
	return nil
}

// reader ends with ctx. It hides errors that callers could take for an end of the data.
type reader struct {
	ctx context.Context
	r   io.Reader
}

// Read implements io.Reader.
func (r *reader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := r.r.Read(p)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = fmt.Errorf("the data to store is incomplete: %v", err) //nolint:errorlint // hidden
	}
	return n, err
}
