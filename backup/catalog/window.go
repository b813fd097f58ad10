// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"errors"
	"slices"
	"time"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/walarchive"
)

// Window returns the plan of a store that has every version between two moments, as far as the period of the second one
// reaches back. since is nil for the state at until alone, and zero for the whole period. The store may go a little
// beyond both, and resolves times itself. Errors: as for Plan.
func (c *Catalog) Window(since *Moment, until Moment, id archive.ID) (*Plan, error) {
	period, err := c.choose(until, id)
	if errors.Is(err, ErrNotCovered) && !until.Time.IsZero() {
		// The store says whether it ends too long before the time.
		if last, failed := c.choose(Moment{}, id); failed == nil && locate(last, until) > 0 {
			period = last
			err = nil
		}
	}
	if err != nil {
		return nil, err
	}
	end := Moment{Revision: until.Revision}
	if until.Revision == 0 {
		end.Index = period.To().Index
	}
	for _, f := range period.Files {
		if !until.Time.IsZero() && f.Time.After(until.Time.Add(maxDisorder)) {
			end.Index = min(end.Index, f.Last())
		}
	}
	p := c.plan(period, end)
	switch {
	case since != nil:
		p.beginBy(*since)
	case !until.Latest():
		p.beginBy(until)
	}
	return p, nil
}

// beginBy drops the bases that are later than a moment, except the first one of the period.
func (p *Plan) beginBy(first Moment) {
	p.Bases = slices.DeleteFunc(p.Bases, func(m *archive.Manifest) bool {
		earlyByTime := !first.Time.IsZero() && m.Time.Add(maxDisorder).Before(first.Time)
		early := m.Revision <= first.Revision || earlyByTime
		return !early && m != p.period.Snapshots[0]
	})
}

// Before is Window for the last period with a WAL archive that has led to the plan's period, over a gap or a restore.
// It returns nil if there is none, or if it ends before since. Until has a revision if a restore has dropped later
// ones.
func (p *Plan) Before(since Moment) *Plan {
	next := p.period.From()
	for t := p.timeline; t != nil; t = t.Parent {
		for _, period := range slices.Backward(t.periods) {
			if period.Files == nil || period.From().Index >= next.Index {
				continue
			}
			if since.Revision > next.Revision {
				return nil
			}
			if !since.Latest() && locate(period, since) > 0 {
				return nil
			}
			end := Moment{Index: period.To().Index}
			if next.Index < end.Index {
				end = Moment{Revision: next.Revision}
			}
			before := p.Catalog.plan(period, end)
			before.beginBy(since)
			return before
		}
		switch {
		case t.Descent != nil:
			next = walarchive.Edge{Index: t.Descent.Parent.Index, Revision: t.Descent.Parent.Revision}
		case t.ID != 0 || t.Parent == nil || t.Parent.Cluster() != t.Cluster():
			return nil // it is not known where the timeline has left its parent
		}
	}
	return nil
}

// Includes says whether the store that was made by a plan, from a base up to an entry and its revision, has all that
// the store of another plan would have.
func (p *Plan) Includes(other *Plan, base *archive.Manifest, index uint64, revision int64) bool {
	return p.period == other.period && base.RaftIndex <= other.Bases[0].RaftIndex && other.Until.ReachedBy(index, revision)
}

// Segment is the WAL archive from a snapshot to the next one, or to the end of its period.
type Segment struct {
	Base *archive.Manifest
	// Revision is the highest one that the segment may have.
	Revision int64
	Time     time.Time

	period *walarchive.Period
	last   uint64
}

// Segments returns the segments of all periods.
func (c *Catalog) Segments() (all []Segment) {
	for _, p := range periodsOf(c.Timelines) {
		for k, m := range p.Snapshots {
			s := Segment{Base: m, Revision: lastRevision(p), Time: p.To().Time, period: p, last: p.To().Index}
			if k+1 < len(p.Snapshots) {
				next := p.Snapshots[k+1]
				s.Revision = next.Revision
				s.Time = next.Time
				s.last = next.RaftIndex
			}
			if s.Revision > m.Revision {
				all = append(all, s)
			}
		}
	}
	return all
}

// PlanOf returns the plan of a store that has every version of a segment.
func (c *Catalog) PlanOf(s *Segment) *Plan {
	p := c.plan(s.period, Moment{Index: s.Base.RaftIndex})
	p.Until = Moment{Index: s.last}
	return p
}
