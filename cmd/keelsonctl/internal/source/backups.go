// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/sqlstore/archive"
)

// Backup is a snapshot in a place.
type Backup struct {
	*archive.Manifest
	place string
}

// Backups returns the snapshots in a place, from the newest. The place may also be named as PLACE/latest.
func (o *Flags) Backups(ctx context.Context, arg string) ([]Backup, error) {
	arg = strings.TrimSuffix(strings.TrimRight(arg, "/"), "/"+archive.LatestName)
	place, err := o.s3.OpenExisting(ctx, arg)
	if err != nil {
		return nil, err
	}
	snapshots, err := archive.List(ctx, place)
	if err != nil {
		return nil, err
	}
	var all []Backup
	for _, s := range slices.Backward(snapshots) {
		m, err := archive.ReadManifest(ctx, place, s.Name)
		if ctx.Err() != nil {
			return nil, ctx.Err()
		} else if err != nil {
			o.env.Warn(fmt.Sprintf("the snapshot %s is not used: %v", s.Name, err))
			continue
		}
		all = append(all, Backup{m, arg})
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s has no snapshot with a manifest: name the folder of the backups, or read one file with --snapshot", arg)
	}
	return all, nil
}

// OpenBackup is Open for a backup, with the same keys and the same folder for temporary files.
func (o *Flags) OpenBackup(ctx context.Context, b Backup) (versions.Source, error) {
	other := *o
	other.dataDir, other.Snapshot = "", b.place+"/"+b.Name
	return other.Open(ctx)
}
