// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"
)

// Snapshot is a snapshot of a place, as far as the names of its objects tell.
type Snapshot struct {
	Name      string
	Time      time.Time
	ClusterID ID
	Format    Format
	// Size of the stored data in bytes.
	Size int64
}

// List returns the snapshots of all clusters in a place, the oldest first. Objects of other programs are ignored.
func List(ctx context.Context, place Place) ([]Snapshot, error) {
	found, err := list(ctx, place)
	return found.snapshots, err
}

// contents are the objects of a place whose names are those of snapshots.
type contents struct {
	place   Place
	objects []Object
	// data has the data of each snapshot by its name, also if there is no manifest.
	data map[string]Object
	// described are all that have a manifest, the oldest first. snapshots are those of them that have data.
	described, snapshots []Snapshot
}

// dataExtensions end the names of data: as Append has stored it, or as somebody has compressed it since.
var dataExtensions = []string{".db", ".zst", ".gz", ".zip"}

func list(ctx context.Context, place Place) (contents, error) {
	objects, err := place.List(ctx)
	if err != nil {
		return contents{}, err
	}
	c := contents{place: place, objects: objects, data: map[string]Object{}}
	for _, o := range objects {
		name, _, _ := strings.Cut(o.Name, ".")
		taken, cluster, _ := parseName(name) // List returns only the objects of snapshots
		if o.Name == name+manifestSuffix {
			c.described = append(c.described, Snapshot{Name: name, Time: taken, ClusterID: cluster})
		}
		if _, second := c.data[name]; slices.Contains(dataExtensions, path.Ext(o.Name)) && (!second || c.named(ctx, name, o)) {
			c.data[name] = o
		}
	}
	slices.SortStableFunc(c.described, func(a, b Snapshot) int { return CompareNames(a.Name, b.Name) })
	for _, s := range c.described {
		if data, ok := c.data[s.Name]; ok {
			s.Size, s.Format = data.Size, FormatEtcd
			if strings.HasPrefix(data.Name, s.Name+FormatNative.suffix()) {
				s.Format = FormatNative
			}
			c.snapshots = append(c.snapshots, s)
		}
	}
	return c, nil
}

// named says whether the manifest of a snapshot names an object as its data.
func (c *contents) named(ctx context.Context, snapshot string, o Object) bool {
	m, err := ReadManifest(ctx, c.place, snapshot)
	return err == nil && m.dataName() == o.Name
}

// maxCompared is how many of each cluster's newest manifests are read to compare a snapshot with the others. A place
// without retention may have many thousands.
const maxCompared = 200

// eachManifest passes the manifests of some snapshots to fn, the newest first, until fn returns false. It skips the
// manifests that can't be used, and returns an error of ctx or of the place.
func (c *contents) eachManifest(ctx context.Context, of []Snapshot, fn func(m *Manifest) bool) error {
	read := map[ID]int{}
	for _, s := range slices.Backward(of) {
		if read[s.ClusterID]++; read[s.ClusterID] > maxCompared {
			continue
		}
		switch m, err := ReadManifest(ctx, c.place, s.Name); {
		case errors.Is(err, fs.ErrNotExist): // pruned since
		case unusable(err), errors.Is(err, ErrRefused): // an old object may be in cold storage
		case err != nil:
			return err
		case !fn(m):
			return nil
		}
	}
	return nil
}

// unusable says whether an error of ReadManifest is about this one manifest, and not about the place.
func unusable(err error) bool {
	return errors.Is(err, ErrDamaged) || errors.Is(err, ErrNewer) || IsUnreadable(err) || IsDenied(err)
}

// Remove removes a snapshot. A crash in the middle leaves the manifest, which is small.
func Remove(ctx context.Context, place Place, s Snapshot) error {
	if err := place.Remove(ctx, s.Name+s.Format.suffix()); err != nil {
		return err
	}
	return place.Remove(ctx, s.Name+manifestSuffix)
}
