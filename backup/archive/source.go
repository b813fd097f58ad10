// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
)

// LatestName stands for the newest backup in a command's arguments. Package catalog decides which one that is.
const LatestName = "latest"

// Source is a snapshot that Find has found: an object of any name and form, and the manifest beside it.
type Source struct {
	Place Place
	// Manifest is set if the object is stored as its manifest says. Otherwise only Open finds out what it contains.
	Manifest *Manifest
	// Warnings say what the methods have noticed, and gone on in spite of.
	Warnings []string

	object string
	beside *Manifest // has the object's name, but is not about its bytes
	copied bool      // the object may be any copy, and need not have the content that beside describes
}

// Find returns the snapshot that has a name in a location. The name is one of List, or that of any object.
// Errors: fs.ErrNotExist, and those of ReadManifest.
func Find(ctx context.Context, place Place, name string) (*Source, error) {
	if _, _, listed := parseName(name); !listed {
		return FindObject(ctx, place, name)
	}
	s := &Source{Place: place, object: name}
	err := s.findSnapshot(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return FindObject(ctx, place, name)
	}
	return s, err
}

// FindObject is Find for the name of an object. The snapshot is this object and no other, unless it is a manifest.
func FindObject(ctx context.Context, place Place, object string) (*Source, error) {
	s := &Source{Place: place, object: object}
	head, err := s.head(ctx)
	if err != nil || !isOurs(object) {
		return s, err
	}
	name, _, _ := strings.Cut(object, ".")
	if object == name+manifestSuffix {
		return s, s.findSnapshot(ctx, name)
	}
	m, err := ReadManifest(ctx, place, name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case unusable(err):
		s.warn("reading the file %s without its manifest: %v", object, err)
	case err != nil:
		return nil, err
	case object == m.dataName():
		s.describeBy(m, head)
	default:
		s.beside = m
		s.copied = true
	}
	return s, nil
}

// findSnapshot finds the snapshot called name.
func (s *Source) findSnapshot(ctx context.Context, name string) error {
	m, err := ReadManifest(ctx, s.Place, name)
	if errors.Is(err, ErrDamaged) {
		return fmt.Errorf("%w. To read the snapshot without its manifest, pass the name of its data file", err)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return s.findData(ctx, name, m)
}

// findData finds the data of the snapshot called name. Its manifest m may be nil. The location is listed only if the
// data was renamed, because a key may lack this right.
func (s *Source) findData(ctx context.Context, name string, m *Manifest) error {
	if m != nil {
		s.object = m.dataName()
		if head, err := s.head(ctx); !errors.Is(err, fs.ErrNotExist) {
			s.describeBy(m, head) // Open meets the error again, and the manifest can be shown in spite of it
			return nil
		}
	}
	found, err := list(ctx, s.Place)
	if err != nil {
		return err
	}
	switch data, ok := found.data[name]; {
	case ok:
		s.object = data.Name
		s.beside = m
	case m != nil:
		s.Manifest = m // Open says that the data is missing
	default:
		return fmt.Errorf("there is no snapshot %s in %s: %w", name, s.Place, fs.ErrNotExist)
	}
	return nil
}

// describeBy takes the manifest that names the object. Its hash counts, unless somebody has compressed, unpacked or
// decrypted the object under its old name.
func (s *Source) describeBy(m *Manifest, head []byte) {
	stored := kindEtcd
	if m.encrypted() {
		stored = kindAge
	} else if m.Format == FormatNative {
		stored = kindZstd
	}
	if k := kindOf(head); k == stored || k == kindUnknown {
		s.Manifest = m
	} else {
		s.beside = m
	}
}

// head returns the first bytes of the object.
func (s *Source) head(ctx context.Context) ([]byte, error) {
	body, err := s.Place.Open(ctx, s.object)
	if err != nil {
		return nil, err
	}
	head, err := io.ReadAll(io.LimitReader(body, headBytes))
	return head, errors.Join(err, body.Close())
}

func (s *Source) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(s.Warnings, text) {
		s.Warnings = append(s.Warnings, text)
	}
}
