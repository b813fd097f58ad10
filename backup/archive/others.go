// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// maxForeignNames bounds the objects of other programs that Others returns. A bucket may have millions.
const maxForeignNames = 1000

// Others returns the names of the objects of a location that belong to no snapshot of List, in ascending order: data
// without a manifest, manifests without data, copies, and up to 1000 objects of other programs. Some of them may be
// snapshots that Find can read. They are never pruned.
func Others(ctx context.Context, place Place) ([]string, error) {
	found, err := list(ctx, place)
	if err != nil {
		return nil, err
	}
	var names []string
	if p, ok := place.(interface {
		foreignNames(context.Context) ([]string, error)
	}); ok {
		if names, err = p.foreignNames(ctx); err != nil {
			return nil, err
		}
	}
	listed := map[string]bool{}
	for _, s := range found.snapshots {
		listed[s.Name+manifestSuffix] = true
		listed[found.data[s.Name].Name] = true
	}
	for _, o := range found.objects {
		if !listed[o.Name] {
			names = append(names, o.Name)
		}
	}
	slices.Sort(names)
	return names, nil
}

// foreignNames returns the names of the files of other programs.
func (f *folder) foreignNames(context.Context) (names []string, err error) {
	entries, err := os.ReadDir(f.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil // Put creates it
	}
	for _, e := range entries {
		name := e.Name()
		ours := isOurs(name) || name == receiptName || strings.HasPrefix(name, unfinished)
		if !ours && !e.IsDir() && len(names) < maxForeignNames {
			names = append(names, name)
		}
	}
	return names, fileError(err)
}

// foreignNames returns the names of the objects of other programs.
func (b *bucket) foreignNames(ctx context.Context) (names []string, err error) {
	err = b.walk(ctx, part{}, 0, func(o Object) bool {
		if o.Name != receiptName && !isOurs(o.Name) {
			names = append(names, o.Name)
		}
		return len(names) < maxForeignNames
	})
	return names, err
}

// Halves returns the names of the snapshots of which a location has only the data, and of those with only a manifest.
func Halves(ctx context.Context, place Place) (onlyData, onlyManifest []string, err error) {
	found, err := list(ctx, place)
	for _, d := range found.described {
		if _, whole := found.data[d.Name]; !whole {
			onlyManifest = append(onlyManifest, d.Name)
		}
		delete(found.data, d.Name)
	}
	for _, o := range found.data {
		onlyData = append(onlyData, o.Name)
	}
	slices.Sort(onlyData)
	return onlyData, onlyManifest, err
}
