// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/internal/space"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/past"
)

// spareBytes must stay free beside a copy: a WAL reserves its next segment when it is opened.
const spareBytes = 64 << 20

// needRoom returns an error unless the disk of a directory has room for so many bytes.
func needRoom(dir string, bytes int64, what string) error {
	free, err := space.Free(dir)
	if err != nil || free >= bytes+spareBytes {
		return err
	}
	return fmt.Errorf("%s: %w (%s needs %d MiB, but only %d MiB is free)", dir, syscall.ENOSPC, what, (bytes+spareBytes)>>20+1, free>>20)
}

// keepCopy copies the member, which the caller has locked, to a new data directory in parent, and returns its path. The
// copy has its WAL inside, and gets its name when it is complete and durable.
func (d Dir) keepCopy(ctx context.Context, parent string) (path string, err error) {
	partial := scratch{parent: parent}
	defer func() { err = errors.Join(err, partial.remove()) }()
	name, err := partial.file() // which removes the copy of a call that was killed
	if err != nil {
		return "", fmt.Errorf("cannot make a copy of the member's data: %w", err)
	}
	to := New(name, "")
	files, bytes, err := d.filesFor(to)
	if err != nil {
		return "", err
	}
	if err := needRoom(parent, bytes, "a copy of the member"); err != nil {
		return "", err
	}
	if err := errors.Join(os.MkdirAll(to.HistoryDir(), 0o700), os.Mkdir(to.WAL, 0o700)); err != nil {
		return "", err
	}
	for from, target := range files {
		if err := errors.Join(ctx.Err(), copyDurably(from, target)); err != nil {
			return "", fmt.Errorf("cannot make a copy of the member's data: %w", err)
		}
	}
	if err := errors.Join(d.share(to), syncDir(to.HistoryDir()), syncDir(to.Snap()), syncDir(to.WAL), syncDir(to.member()), syncDir(to.Data)); err != nil {
		return "", err
	}
	path = filepath.Join(parent, KeptName("recover", clockwork.NewRealClock().Now()))
	return path, rename(to.Data, path)
}

// filesFor returns the member's files, each with its path in a copy, and their size. It follows links.
func (d Dir) filesFor(to Dir) (files map[string]string, bytes int64, err error) {
	files = make(map[string]string)
	for from, target := range map[string]string{d.Snap(): to.Snap(), d.WAL: to.WAL} {
		entries, err := os.ReadDir(from)
		if err != nil {
			return nil, 0, err
		}
		for _, entry := range entries {
			if !strings.HasSuffix(entry.Name(), ".tmp") { // the WAL's next segment, which is empty
				files[filepath.Join(from, entry.Name())] = filepath.Join(target, entry.Name())
			}
		}
	}
	if store, err := filepath.EvalSymlinks(d.Store()); err == nil { // the files of its recovery are beside the target
		entries, err := os.ReadDir(filepath.Dir(store))
		if err != nil {
			return nil, 0, err
		}
		for _, entry := range entries {
			if suffix, ok := strings.CutPrefix(entry.Name(), filepath.Base(store)+"-"); ok {
				delete(files, d.Store()+"-"+suffix)
				files[store+"-"+suffix] = to.Store() + "-" + suffix
			}
		}
	}
	blocks, err := past.Names(sqlstore.HistoryPath(d.Store()))
	if err != nil {
		return nil, 0, err
	}
	for _, name := range blocks {
		files[filepath.Join(d.HistoryDir(), name)] = filepath.Join(to.HistoryDir(), name)
	}
	for path := range files {
		switch info, err := os.Stat(path); {
		case err == nil && info.Mode().IsRegular():
			bytes += info.Size()
		case err == nil || errors.Is(err, os.ErrNotExist):
			delete(files, path)
		default:
			return nil, 0, err
		}
	}
	return files, bytes, nil
}

// share gives a copy that root has made to the user of the member.
func (d Dir) share(to Dir) error {
	info, err := os.Stat(d.member())
	if err != nil || os.Geteuid() != 0 {
		return err
	}
	if err := os.Lchown(to.Data, int(ownerOf(info).Uid), int(ownerOf(info).Gid)); err != nil {
		return err
	}
	return to.Own()
}

func copyDurably(from, to string) (err error) {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, in.Close()) }()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if _, err = io.Copy(out, in); err == nil {
		err = out.Sync()
	}
	return errors.Join(err, out.Close())
}
