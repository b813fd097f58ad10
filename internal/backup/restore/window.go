// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"context"
	"errors"
	"slices"
	"time"

	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/archive/timeline"
	"keelson.io/keelson/sqlstore/past"
)

// Window returns the plan of a store that has every version between two moments, as far as the period of the second one
// reaches back. since is nil for the state at until alone, and zero for the whole period. The store may go a little
// beyond both, and resolves times itself. Errors: as for Plan.
func (b *Backups) Window(ctx context.Context, since *Moment, until Moment, id archive.ID) (*Plan, error) {
	period, err := b.choose(ctx, until, id)
	if errors.Is(err, ErrNotCovered) && !until.Time.IsZero() {
		// The store says whether it ends too long before the time.
		if last, failed := b.choose(ctx, Moment{}, id); failed == nil && side(last, until) > 0 {
			period, err = last, nil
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
		if !until.Time.IsZero() && f.Time.After(until.Time.Add(disorder)) {
			end.Index = min(end.Index, f.Last())
		}
	}
	first := until
	if since != nil {
		first = *since
	}
	p := b.plan(period, end)
	p.History = &past.KeepAll
	if since != nil || !until.Latest() {
		p.Bases = slices.DeleteFunc(p.Bases, func(m *archive.Manifest) bool {
			early := m.Revision <= first.Revision || !first.Time.IsZero() && m.Time.Add(disorder).Before(first.Time)
			return !early && m != period.Snapshots[0]
		})
	}
	return p, nil
}

// Includes says whether the store of a plan has all that the store of another one would have.
func (p *Plan) Includes(other *Plan, built *Result) bool {
	return p.period == other.period && built.Base.RaftIndex <= other.Bases[0].RaftIndex && built.reached(other.Until)
}

// Segment is the log from a snapshot to the next one, or to the end of its period.
type Segment struct {
	Base *archive.Manifest
	// Revision is the highest one that the segment may have.
	Revision int64
	Time     time.Time

	period *timeline.Period
	last   uint64
}

// Segments returns the segments of all periods.
func (b *Backups) Segments() (all []Segment) {
	for i := range b.periods {
		p := &b.periods[i]
		for k, m := range p.Snapshots {
			s := Segment{Base: m, Revision: lastRevision(p), Time: p.To().Time, period: p, last: p.To().Index}
			if k+1 < len(p.Snapshots) {
				next := p.Snapshots[k+1]
				s.Revision, s.Time, s.last = next.Revision, next.Time, next.RaftIndex
			}
			if s.Revision > m.Revision {
				all = append(all, s)
			}
		}
	}
	return all
}

// PlanOf returns the plan of a store that has every version of a segment.
func (b *Backups) PlanOf(s *Segment) *Plan {
	p := b.plan(s.period, Moment{Index: s.Base.RaftIndex})
	p.Until, p.History = Moment{Index: s.last}, &past.KeepAll
	return p
}
