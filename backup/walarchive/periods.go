// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package walarchive

import (
	"cmp"
	"slices"
	"time"

	"keelson.io/keelson/backup/archive"
)

// Period is a part of a timeline in which every moment can be restored.
type Period struct {
	// Snapshots are those that the files continue, in the order of the WAL. The period begins with the first.
	Snapshots []*archive.Manifest
	// Files follow the first snapshot without a gap. There are none if the period is the moment of one snapshot.
	Files Files
}

// Timeline returns the period's timeline, which is 0 for a snapshot that names none.
func (p *Period) Timeline() archive.ID { return p.Snapshots[0].Timeline }

// Edge is an end of a period.
type Edge struct {
	Index uint64 `json:"index"`
	// Revision is the highest one that is known without reading a file.
	Revision int64     `json:"revision"`
	Time     time.Time `json:"time"`
}

// From returns the first moment.
func (p *Period) From() Edge { return edgeOf(p.Snapshots[0]) }

// To returns the last moment.
func (p *Period) To() Edge {
	to := edgeOf(p.Snapshots[len(p.Snapshots)-1])
	for _, f := range p.Files {
		if f.Last() > to.Index {
			to = Edge{f.Last(), max(f.Revision, to.Revision), f.Time}
		}
	}
	return to
}

func edgeOf(m *archive.Manifest) Edge { return Edge{m.RaftIndex, m.Revision, m.Time} }

func (f *File) edge() Edge { return Edge{f.Last(), f.Revision, f.Time} }

// Contents are the snapshots and the WAL archive of a location.
type Contents struct {
	Snapshots []*archive.Manifest // the oldest first
	Files     Files
	// Unusable are the errors of manifests that can't be read, and Unread are their snapshots.
	Unusable []error
	Unread   []archive.Snapshot
}

// of returns the snapshots of a timeline.
func (c *Contents) of(timeline archive.ID) []*archive.Manifest {
	return slices.DeleteFunc(slices.Clone(c.Snapshots), func(m *archive.Manifest) bool { return m.Timeline != timeline || timeline == 0 })
}

// lastTime returns the latest time of a timeline's files and snapshots.
func (c *Contents) lastTime(timeline archive.ID) time.Time {
	times := []time.Time{{}}
	for _, f := range c.Files.Of(timeline) {
		times = append(times, f.Time)
	}
	for _, m := range c.of(timeline) {
		times = append(times, m.Time)
	}
	return slices.MaxFunc(times, time.Time.Compare)
}

// Periods returns what can be restored, as far as names tell, by the time at which each period ends. Every snapshot is
// in one period. Files that continue no snapshot are in none.
func (c *Contents) Periods() (all []Period) {
	left := slices.Clone(c.Snapshots)
	slices.SortStableFunc(left, func(a, b *archive.Manifest) int {
		return cmp.Or(cmp.Compare(a.Timeline, b.Timeline), cmp.Compare(a.RaftIndex, b.RaftIndex))
	})
	var stretches []Files
	for i, m := range left {
		if i == 0 || m.Timeline != left[i-1].Timeline {
			stretches = c.Files.Of(m.Timeline).Stretches()
		} else if p := &all[len(all)-1]; p.Files != nil && m.RaftIndex <= p.Files.End().Last() {
			p.Snapshots = append(p.Snapshots, m)
			continue
		}
		p := Period{Snapshots: []*archive.Manifest{m}}
		for _, files := range stretches {
			if m.Timeline != 0 && files[0].First() <= m.RaftIndex+1 && m.RaftIndex < files.End().Last() {
				p.Files = slices.DeleteFunc(slices.Clone(files), func(f File) bool { return f.Last() <= m.RaftIndex })
			}
		}
		all = append(all, p)
	}
	slices.SortStableFunc(all, func(a, b Period) int { return a.To().Time.Compare(b.To().Time) })
	return all
}
