// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package walarchive

import (
	"archive/tar"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
)

// Merge stores .log files as one, and verifies it. Each must begin where the one before ends. It removes nothing.
func (l *Log) Merge(ctx context.Context, parts Files) (File, error) {
	names := sha256.New()
	for i, part := range parts {
		follows := i == 0 || part.Before == parts[i-1].After
		if part.Merged || !follows {
			return File{}, fmt.Errorf("cannot merge %s, because it is already merged or does not follow the previous file", &part)
		}
		_, _ = io.WriteString(names, part.Name()) // a hash never fails
	}
	last := parts[len(parts)-1]
	merged := File{
		Before:   parts[0].Before,
		After:    last.After,
		Revision: last.Revision,
		Time:     last.Time,
		Sum:      [8]byte(names.Sum(nil)),
		Merged:   true,
	}
	r, w := io.Pipe()
	written := make(chan error, 1)
	go func() {
		err := l.writeTar(ctx, w, parts)
		w.CloseWithError(err)
		written <- err
	}()
	err := l.folder.Put(ctx, merged.Name(), r)
	r.CloseWithError(io.ErrClosedPipe)
	if cause := <-written; cause != nil && !errors.Is(cause, io.ErrClosedPipe) {
		return File{}, cause
	} else if err != nil {
		return File{}, err
	}
	return merged, l.Verify(ctx, merged)
}

func (l *Log) writeTar(ctx context.Context, w io.Writer, parts Files) error {
	out := tar.NewWriter(w)
	for _, f := range parts {
		// The size comes first, and only bytes that match their name are worth keeping.
		err := l.each(ctx, &f, func(part *File, stored io.Reader) error {
			d, err := load(part, stored)
			if err != nil {
				return err
			}
			data, err := l.whole(ctx, &f, part, d)
			if err != nil {
				return err
			}
			if err := out.WriteHeader(&tar.Header{Name: f.Name(), Size: int64(len(data)), Mode: 0o600, ModTime: f.Time}); err != nil {
				return err
			}
			_, err = out.Write(data)
			return err
		})
		if err != nil {
			return err
		}
	}
	return out.Close()
}

// each passes a .log file to fn, or those in a merged one.
func (l *Log) each(ctx context.Context, f *File, fn func(part *File, stored io.Reader) error) (err error) {
	body, err := l.folder.Open(ctx, f.Name())
	if err != nil {
		return fmt.Errorf("%s: %w", f, err)
	}
	defer func() { _ = body.Close() }() // it was only read
	if !f.Merged {
		return fn(f, body)
	}
	in := tar.NewReader(body)
	at := f.Before
	names := sha256.New()
	for {
		header, err := in.Next()
		switch {
		case errors.Is(err, io.EOF) && at == f.After && [8]byte(names.Sum(nil)) == f.Sum:
			return nil
		case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, tar.ErrHeader), errors.Is(err, tar.ErrFieldTooLong):
			return damaged(f, fmt.Sprintf("is truncated or modified after entry %d", at.Index))
		case err != nil:
			return fmt.Errorf("%s: %w", f, err)
		}
		part, ok := ParseName(header.Name)
		if !ok || part.Merged || part.Before != at {
			return damaged(f, fmt.Sprintf("does not contain the file that should follow entry %d", at.Index))
		}
		_, _ = io.WriteString(names, header.Name) // a hash never fails
		if err := fn(&part, in); errors.Is(err, ErrDamaged) {
			return fmt.Errorf("%w. That file is part of %s", err, f)
		} else if err != nil {
			return err
		}
		at = part.After
	}
}

// copyChecked copies the bytes of a .log file, and compares them with its name.
func copyChecked(to io.Writer, f *File, stored io.Reader) error {
	sum := sha256.New()
	_, err := io.Copy(io.MultiWriter(to, sum), io.LimitReader(stored, maxBytes))
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%s: %w", f, err)
	}
	if [8]byte(sum.Sum(nil)) != f.Sum {
		return damaged(f, "does not match the checksum in its name, so it was truncated, modified or replaced")
	}
	return nil
}
