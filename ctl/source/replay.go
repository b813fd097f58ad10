// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
)

// OpenLocation is OpenExisting for an argument that is LOCATION or LOCATION/latest.
func (p *Locations) OpenLocation(ctx context.Context, arg string) (archive.Place, error) {
	if info, err := os.Stat(arg); err == nil && !info.IsDir() {
		return archive.Place{}, fmt.Errorf("%s is a file, but restoring or reading a point in time needs a backup location. "+
			"Pass the backup location that contains the snapshots and the WAL archive", arg)
	} else if dir, name := filepath.Split(arg); err != nil && name == archive.LatestName {
		arg = cmp.Or(dir, ".")
	}
	return p.OpenExisting(ctx, arg)
}

// Survey lists the snapshots and the WAL archive of the backup location that an argument names.
func (p *Locations) Survey(ctx context.Context, arg string) (*catalog.Catalog, error) {
	place, err := p.OpenLocation(ctx, arg)
	if err != nil {
		return nil, err
	}
	return catalog.Read(ctx, place, time.Now())
}

// NamesLatest says whether an argument is LOCATION/latest. A file of that name is itself.
func NamesLatest(arg string) bool {
	_, err := os.Lstat(arg)
	dir, name := filepath.Split(arg)
	return err != nil && name == archive.LatestName && !strings.EqualFold(dir, s3Scheme)
}

// findLatest returns the newest snapshot of the latest timeline. In a bucket without manifests, an object may have
// that name.
func findLatest(ctx context.Context, place archive.Place) (*archive.Source, error) {
	c, err := catalog.Read(ctx, place, time.Now())
	if err != nil {
		return nil, err
	}
	if len(c.Timelines)+len(c.Unusable) == 0 {
		return archive.FindObject(ctx, place, archive.LatestName)
	}
	t, err := c.Latest(0)
	if offer, ok := errors.AsType[*catalog.OfferError](err); ok { // these commands have no --at
		return nil, fmt.Errorf("%w. To use the newest snapshot here, pass its name instead of %s: %s",
			offer.Err, archive.LatestName, c.NewestOf(c.Heads()[0]).Name)
	}
	if err != nil {
		return nil, err
	}
	source, err := archive.Find(ctx, place, c.NewestOf(t).Name)
	if err == nil {
		source.Warnings = append(source.Warnings, c.LatestWarnings(t)...)
	}
	return source, err
}
