// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/archive/timeline"
)

// view is what three requests tell of a place.
type view struct {
	files timeline.Files
	// newest is the newest snapshot. It is nil if there is none, or its manifest can't be read.
	newest *archive.Manifest
}

func look(ctx context.Context, place archive.Place) (v view, err error) {
	log, err := timeline.In(place)
	if err != nil {
		return v, err
	}
	if v.files, err = log.List(ctx); err != nil {
		return v, err
	}
	snapshots, err := archive.List(ctx, place)
	if err != nil || len(snapshots) == 0 {
		return v, err
	}
	m, err := archive.ReadManifest(ctx, place, snapshots[len(snapshots)-1].Name)
	if err == nil {
		v.newest = m
	} else if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, archive.ErrDamaged) {
		return v, err
	}
	return v, nil
}

// highest returns the highest revision of any timeline.
func (v *view) highest() (revision int64) {
	if v.newest != nil {
		revision = v.newest.Revision
	}
	for _, f := range v.files {
		revision = max(revision, f.Revision)
	}
	return revision
}

// ahead returns the newest snapshot if it is of a standby's timeline, and has entries that the standby lacks.
func (v *view) ahead(s *state) *archive.Manifest {
	if m := v.newest; m != nil && m.Timeline == s.At.Timeline && m.RaftIndex > s.At.Index {
		return m
	}
	return nil
}

// rival returns another timeline whose writes are newer than those of a standby's own, or 0.
func (v *view) rival(s *state) (id archive.ID) {
	newest := s.Written
	if end := v.files.Of(s.At.Timeline).End(); end != nil && end.Time.After(newest) {
		newest = end.Time
	}
	for _, f := range v.files {
		if f.After.Timeline != s.At.Timeline && f.Time.After(newest) {
			id, newest = f.After.Timeline, f.Time
		}
	}
	// A manifest has whole seconds.
	if m := v.newest; m != nil && m.Timeline != 0 && m.Timeline != s.At.Timeline && m.Time.Add(time.Second).After(newest) {
		return m.Timeline
	}
	return id
}

// errChoice says that only the operator can tell what a standby is to follow.
var errChoice = errors.New("name the timeline to follow by --timeline")

// candidates returns the snapshots of a timeline that are beyond an index, the one that reaches furthest first.
// Timeline 0 stands for the only one of the place.
func candidates(c *timeline.Contents, id archive.ID, beyond uint64) ([]*archive.Manifest, error) {
	ends := map[archive.ID]time.Time{}
	for _, m := range c.Snapshots {
		if m.Timeline != 0 {
			ends[m.Timeline] = m.Time
		}
	}
	for _, f := range c.Files {
		if f.Time.After(ends[f.After.Timeline]) {
			ends[f.After.Timeline] = f.Time
		}
	}
	var described []string
	for known, end := range ends {
		described = append(described, fmt.Sprintf("%s until %s", known, end.UTC().Format(time.RFC3339)))
		if id == 0 && len(ends) == 1 {
			id = known
		}
	}
	slices.Sort(described)
	if _, known := ends[id]; !known && len(ends) > 0 && beyond == 0 {
		return nil, fmt.Errorf("%w: the place has %s", errChoice, strings.Join(described, ", and "))
	}
	found := slices.DeleteFunc(slices.Clone(c.Snapshots), func(m *archive.Manifest) bool {
		return id == 0 || m.Timeline != id || m.RaftIndex <= beyond
	})
	slices.SortStableFunc(found, func(a, b *archive.Manifest) int { return cmp.Compare(b.RaftIndex, a.RaftIndex) })
	return found, nil
}
