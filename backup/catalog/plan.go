// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/walarchive"
)

// Plan says how a moment is reached: from a snapshot, by the entries after it. A plan may need no entry.
type Plan struct {
	Catalog  *Catalog
	Timeline archive.ID
	// Asked is the moment as it was named. Until has the index of the last entry, or the revision at which the replay
	// ends.
	Asked, Until Moment
	// Bases are the snapshots from which the replay can begin, the best first.
	Bases []*archive.Manifest
	// Warnings are what a person should know of the plan. Whoever follows it may add to them.
	Warnings []string

	named    bool      // by PlanSnapshot
	timeline *Timeline // nil for a snapshot that is not in the catalog
	period   *walarchive.Period
}

// Plan resolves a moment, in one timeline unless id is 0. Errors: ErrNotCovered, ErrAmbiguous, and those of a
// walarchive.Reader.
func (c *Catalog) Plan(ctx context.Context, m Moment, id archive.ID) (p *Plan, err error) {
	if !m.Time.IsZero() {
		p, err = c.planTime(ctx, m.Time, id)
	} else {
		p, err = c.planEntry(m, id)
	}
	if err != nil {
		return nil, err
	}
	if original := c.ConcurrentOriginal(p.timeline); original != nil && id == 0 {
		return nil, ambiguous(fmt.Sprintf("%s belongs to a cluster that ran at the same time as an older cluster, and may be a copy of it",
			m), []*Timeline{original, p.timeline})
	}
	p.Asked = m
	p.Warnings = append(p.Warnings, c.orphanWarnings(p.period.Snapshots[0])...)
	return p, nil
}

// planEntry is Plan for all but a time.
func (c *Catalog) planEntry(m Moment, id archive.ID) (*Plan, error) {
	period, err := c.choose(m, id)
	if err != nil {
		return nil, err
	}
	if !m.Latest() {
		return c.plan(period, m), nil
	}
	p := c.plan(period, Moment{Index: period.To().Index})
	if id == 0 {
		p.Warnings = c.LatestWarnings(p.timeline)
	}
	return p, nil
}

// PlanSnapshot returns the plan of one snapshot, which need not be in the catalog.
func (c *Catalog) PlanSnapshot(m *archive.Manifest) *Plan {
	p := &Plan{
		Catalog: c, Timeline: m.Timeline, Asked: Moment{Index: m.RaftIndex}, Until: Moment{Index: m.RaftIndex}, Bases: []*archive.Manifest{m},
		named: true, timeline: c.TimelineOf(m), period: &walarchive.Period{Snapshots: []*archive.Manifest{m}},
	}
	if p.timeline != nil {
		p.Timeline = p.timeline.ID
	}
	p.Warnings = c.orphanWarnings(m)
	for _, err := range c.Unusable {
		p.Warnings = append(p.Warnings, "ignoring a manifest in the backup location: "+err.Error())
	}
	return p
}

// plan returns the plan for an index or a revision of a period.
func (c *Catalog) plan(period *walarchive.Period, until Moment) *Plan {
	p := &Plan{Catalog: c, Timeline: period.Timeline(), Until: until, timeline: c.TimelineOf(period.Snapshots[0]), period: period}
	var equal []*archive.Manifest
	for _, m := range slices.Backward(period.Snapshots) {
		switch {
		case until.Index != 0 && m.RaftIndex <= until.Index, m.Revision < until.Revision:
			p.Bases = append(p.Bases, m)
		case m.Revision == until.Revision:
			// It may have entries after the one that wrote the revision, such as a change of a user.
			equal = slices.Insert(equal, 0, m)
		}
	}
	p.Bases = append(p.Bases, equal...)
	for _, err := range c.Unusable {
		p.Warnings = append(p.Warnings, "skipping a snapshot: "+err.Error())
	}
	return p
}

// Earlier returns the plan of a random moment of the same timeline before that of p, or nil if there is none. It takes
// a moment that needs the WAL archive if there is one, and else a snapshot.
func (p *Plan) Earlier(random *rand.Rand) *Plan {
	periods := slices.DeleteFunc(slices.Clone(p.timeline.periods), func(o *walarchive.Period) bool { return o.From().Index >= p.Until.Index })
	if logged := slices.DeleteFunc(slices.Clone(periods), func(o *walarchive.Period) bool { return o.Files == nil }); len(logged) > 0 {
		periods = logged
	}
	if len(periods) == 0 {
		return nil
	}
	period := periods[random.IntN(len(periods))]
	from := period.From().Index
	to := min(period.To().Index, p.Until.Index-1)
	earlier := p.Catalog.plan(period, Moment{Index: from + random.Uint64N(to-from+1)})
	earlier.Asked = earlier.Until
	earlier.Warnings = nil
	return earlier
}

// FromLog says whether the plan was chosen in a WAL archive. A snapshot may be a copy, in a directory of one node.
func (p *Plan) FromLog() bool { return !p.named && p.Timeline != 0 }

// Passed returns the snapshots that a replay of the plan may pass.
func (p *Plan) Passed() []*archive.Manifest { return p.period.Snapshots }

// SnapshotAfter returns the first snapshot of the plan's timeline after an entry, if there is one.
func (p *Plan) SnapshotAfter(index uint64) []Choice { return p.timeline.snapshotAfter(index) }

func (t *Timeline) snapshotAfter(index uint64) []Choice {
	if t == nil {
		return nil
	}
	for _, m := range t.Snapshots {
		if m.RaftIndex > index {
			return []Choice{ChoiceOf(m)}
		}
	}
	return nil
}

// EndBefore returns the last moment of the timeline before the plan's period, if there is one.
func (p *Plan) EndBefore() []Choice {
	if p.timeline == nil {
		return nil
	}
	if i := slices.Index(p.timeline.periods, p.period); i > 0 {
		return []Choice{endOf(p.timeline.periods[i-1])}
	}
	return nil
}

// GoesOnBeyond says whether the location has later backups than an entry of the plan's timeline.
func (p *Plan) GoesOnBeyond(index uint64) bool {
	if p.timeline == nil {
		return false
	}
	return p.timeline.End().Index > index || !slices.Equal(p.Catalog.Heads(), []*Timeline{p.timeline})
}

// choose returns the only period that has a moment.
func (c *Catalog) choose(m Moment, id archive.ID) (*walarchive.Period, error) {
	if m.Latest() {
		return c.lastPeriod(id)
	}
	timelines, err := c.eligible(id)
	if err != nil {
		return nil, err
	}
	var found *walarchive.Period
	var having []*Timeline
	for _, t := range timelines {
		// The snapshots of an idle store share a revision.
		if i := slices.IndexFunc(t.periods, func(p *walarchive.Period) bool { return covers(p, m) }); i >= 0 {
			found = t.periods[i]
			having = append(having, t)
		}
	}
	switch len(having) {
	case 0:
		return nil, notCovered(periodsOf(timelines), m)
	case 1:
		return found, nil
	}
	return nil, ambiguous(fmt.Sprintf("several timelines contain %s", m), having)
}

// lastPeriod returns the period with the last stored write of Latest.
func (c *Catalog) lastPeriod(id archive.ID) (*walarchive.Period, error) {
	t, err := c.Latest(id)
	if err != nil {
		return nil, err
	}
	last := t.periods[len(t.periods)-1]
	to := last.To()
	end := t.End()
	if end.Index == to.Index {
		return last, nil
	}
	next := t.Files[slices.IndexFunc(t.Files, func(f walarchive.File) bool { return f.Last() > to.Index })]
	return nil, Offer(fmt.Errorf("%w: the entries %d to %d are missing, and there is no later snapshot. "+
		"The backups continue up to entry %d (%s), but the entries after the gap cannot be restored",
		walarchive.ErrGap, to.Index+1, next.First()-1, end.Index, ShowTime(end.Time)), endOf(last))
}

// notCovered returns the error for a moment that is in none of the periods.
func notCovered(all []*walarchive.Period, m Moment) error {
	order := func(a, b walarchive.Edge) int {
		if m.Index != 0 {
			return cmp.Compare(a.Index, b.Index)
		} else if m.Revision != 0 {
			return cmp.Compare(a.Revision, b.Revision)
		}
		return a.Time.Compare(b.Time)
	}
	var before, after *walarchive.Period
	for _, p := range all {
		switch locate(p, m) {
		case 1:
			if before == nil || order(p.To(), before.To()) >= 0 {
				before = p
			}
		case -1:
			if after == nil || order(p.From(), after.From()) < 0 {
				after = p
			}
		}
	}
	switch {
	case before == nil:
		return Offer(fmt.Errorf("%w: %s is before the first snapshot", ErrNotCovered, m), startOf(after))
	case after == nil:
		return Offer(fmt.Errorf("%w: %s is after the last entry that can be restored", ErrNotCovered, m), endOf(before))
	}
	return Offer(fmt.Errorf("%w: %s is in a gap between two restorable periods", ErrNotCovered, m), endOf(before), startOf(after))
}
