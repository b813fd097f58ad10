// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/ctl/versions"
)

// Backup is a snapshot in a backup location, or the archived WAL that follows one. Revision and Time are then those of
// its end.
type Backup struct {
	*archive.Manifest
	location string
	// Log is nil for a snapshot.
	Log *catalog.Segment
	all *catalog.Catalog
}

// Begins returns the revision of the snapshot.
func (b *Backup) Begins() int64 {
	if b.Log != nil {
		return b.Log.Base.Revision
	}
	return b.Revision
}

// Backups returns the backups in a backup location, from the newest. arg may also be LOCATION/latest.
func (o *Flags) Backups(ctx context.Context, arg string) ([]Backup, error) {
	arg = strings.TrimSuffix(strings.TrimRight(arg, "/"), "/"+archive.LatestName)
	found, err := o.s3.Survey(ctx, arg)
	if err != nil {
		return nil, err
	}
	for _, err := range found.Unusable {
		o.env.Warn(fmt.Sprintf("skipping an unusable snapshot: %v", err))
	}
	var all []Backup
	segments := found.Segments()
	for _, m := range slices.Backward(found.Snapshots) {
		if o.timeline != 0 && m.Timeline != o.timeline {
			continue
		}
		if i := slices.IndexFunc(segments, func(s catalog.Segment) bool { return s.Base == m }); i >= 0 {
			end := *m
			end.Revision = segments[i].Revision
			end.Time = segments[i].Time
			// The archived WAL ends after the snapshots that a person has saved meanwhile.
			at := slices.IndexFunc(all, func(b Backup) bool {
				archived := m.Revision <= b.Revision && b.Revision <= end.Revision
				return b.Timeline == 0 && b.ClusterID == m.ClusterID && archived
			})
			if at < 0 {
				at = len(all)
			}
			all = slices.Insert(all, at, Backup{Manifest: &end, Log: &segments[i], all: found})
		}
		all = append(all, Backup{Manifest: m, location: arg, all: found})
	}
	switch {
	case len(all) > 0:
		return all, nil
	case o.timeline != 0:
		return nil, fmt.Errorf("the backup location %s has no snapshot of the timeline %s. "+
			"Run \"keelsonctl snapshot ls\" to list its snapshots", arg, o.timeline)
	}
	return nil, fmt.Errorf("%s has no snapshot with a manifest (the JSON file that describes a snapshot). "+
		"Pass the directory or S3 prefix that contains the backups", arg)
}

// OpenLocationOf opens every point in time of the location that has a backup, with the keys of this source.
func (o *Opened) OpenLocationOf(b Backup) versions.Source {
	return o.opener.withKeys(&replayed{flags: o.opener.Flags, backups: b.all})
}

// OpenBackup opens a backup, with the keys of this source and its directory for temporary files.
func (o *Opened) OpenBackup(ctx context.Context, b Backup) (versions.Source, error) {
	if b.Log != nil {
		w, err := o.opener.openWindow(ctx, b.all.PlanOf(b.Log))
		if err != nil {
			return nil, err
		}
		return o.opener.withKeys(w), nil
	}
	file, err := o.opener.openSnapshot(ctx, b.location+"/"+b.Name)
	if err != nil {
		return nil, err
	}
	store, err := file.versions(ctx)
	if err != nil {
		return nil, err
	}
	return o.opener.withKeys(store), nil
}
