// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/datadir"
)

// readAbove returns what --above tells. Without a WAL archive, nothing else may show the cluster of a restore that is
// undone. The side of a number has only a revision.
func (c *command) readAbove(ctx context.Context) (catalog.Side, error) {
	revision, isNumber, err := source.AboveNumber(c.above)
	if isNumber || c.above == "" {
		return catalog.Side{Revision: revision}, err
	}
	side, err := sideIn(ctx, c.above)
	if err != nil { // it is not wrapped, because explain's advice is about the member's own directory
		return side, fmt.Errorf("cannot read the data directory in --above: %s. Pass the data directory of a stopped member, "+
			"or the last revision that clients have seen", err.Error())
	}
	return side, nil
}

// sideIn describes the cluster of a data directory.
func sideIn(ctx context.Context, dir string) (side catalog.Side, err error) {
	s, err := datadir.New(dir, "").OpenSurvivor(ctx, nil) // no entry is applied, so it needs no users
	if err != nil {
		return side, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	return sideOf(ctx, s)
}

// sideOf describes the cluster of a member. Each entry that its store lacks adds at most one revision.
func sideOf(ctx context.Context, s *datadir.Survivor) (side catalog.Side, err error) {
	side.ID = archive.ID(s.ClusterID)
	side.Cluster = archive.ID(s.ClusterID)
	side.Revision = s.State.Revision + int64(s.LastIndex-s.State.AppliedIndex)
	for _, m := range s.Members {
		side.Members = append(side.Members, cmp.Or(m.Name, archive.ID(m.ID).String()))
	}
	slices.Sort(side.Members)
	if s.Kind == datadir.Keelson {
		side.Written, err = s.LastWrite(ctx)
	}
	return side, err
}
