// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"context"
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
	foreign, err := place.Select(ctx, Query{Keep: isForeign, Limit: maxForeignNames})
	if err != nil {
		return nil, err
	}
	listed := map[string]bool{}
	for _, s := range found.snapshots {
		listed[s.Name+manifestSuffix] = true
		listed[found.data[s.Name].Name] = true
	}
	var names []string
	for _, o := range slices.Concat(found.objects, foreign) {
		if !listed[o.Name] {
			names = append(names, o.Name)
		}
	}
	slices.Sort(names)
	return names, nil
}

// isForeign says whether an object is another program's.
func isForeign(name string) bool {
	return !isOurs(name) && name != receiptName && !strings.HasPrefix(name, unfinished)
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
