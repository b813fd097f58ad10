// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
)

// errChoice says that only the operator can tell what a standby is to follow.
var errChoice = errors.New("the standby cannot choose a timeline automatically, so you must select the timeline to follow with --timeline")

// candidates returns the snapshots of a timeline that are beyond an index, the one that reaches furthest first.
// Timeline 0 stands for the latest.
func candidates(c *catalog.Catalog, id archive.ID, beyond uint64) ([]*archive.Manifest, error) {
	t := c.Timeline(id)
	if t == nil {
		if len(c.Timelines) == 0 || beyond > 0 { // a later poll may find one
			return nil, nil
		}
		var err error
		if t, err = c.Latest(id); err != nil {
			if errors.Is(err, catalog.ErrAmbiguous) || id != 0 {
				return nil, fmt.Errorf("%w\n%w", err, errChoice)
			}
			return nil, err
		}
	}
	found := slices.DeleteFunc(slices.Clone(t.Snapshots), func(m *archive.Manifest) bool { return m.RaftIndex <= beyond })
	slices.SortStableFunc(found, func(a, b *archive.Manifest) int { return cmp.Compare(b.RaftIndex, a.RaftIndex) })
	return found, nil
}

// successor returns the latest timeline if it has taken over from a standby's own, and else 0.
func successor(c *catalog.Catalog, s *state) archive.ID {
	latest, err := c.Latest(0)
	if err != nil || latest.ID == s.At.Timeline {
		return 0
	}
	own := c.Timeline(s.At.Timeline)
	if own != nil && own.Related(latest) && own.Cluster().IsClone() == latest.Cluster().IsClone() {
		return latest.ID
	}
	if own == nil && latest.Descent != nil && latest.Descent.Parent.Timeline == s.At.Timeline {
		return latest.ID
	}
	return 0
}

// competingTimeline returns another timeline that a person may want instead of a standby's own, or 0: it has taken
// over, it has newer writes, or the standby's own may be a copy of it.
func competingTimeline(c *catalog.Catalog, s *state) archive.ID {
	if id := successor(c, s); id != 0 {
		return id
	}
	own := c.Timeline(s.At.Timeline)
	newest := s.Written
	if own != nil {
		if original := c.ConcurrentOriginal(own); original != nil {
			return original.ID
		}
		newest = slices.MaxFunc([]time.Time{newest, own.End().Time}, time.Time.Compare)
	}
	for _, t := range slices.Backward(c.Heads()) {
		if t == own {
			continue
		}
		if own == nil || t.End().Time.After(newest) {
			return t.ID
		}
	}
	return 0
}

// snapshotAhead returns the newest snapshot of a standby's timeline if it has entries that the standby lacks.
func snapshotAhead(c *catalog.Catalog, s *state) *archive.Manifest {
	if t := c.Timeline(s.At.Timeline); t != nil && t.Newest().RaftIndex > s.At.Index {
		return t.Newest()
	}
	return nil
}
