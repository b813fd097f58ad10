// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/archive/timeline"
	"keelson.io/keelson/sqlstore/past"
)

// Plan says how a moment is reached.
type Plan struct {
	Timeline archive.ID
	// Until has the index of the last entry, or the revision at which the replay ends.
	Until Moment
	// Bases are the snapshots from which the replay can begin, the best first.
	Bases []*archive.Manifest
	// History is as in Options.
	History *past.Retention
	// Warnings are about damage that did not stop the work. WriteBase and Build add to them.
	Warnings []string

	backups *Backups
	period  *timeline.Period
	asked   Moment
}

// Plan resolves a moment, in one timeline unless id is 0. Errors: ErrNotCovered, ErrAmbiguous, and those of a
// timeline.Reader.
func (b *Backups) Plan(ctx context.Context, m Moment, id archive.ID) (*Plan, error) {
	period, err := b.choose(ctx, m, id)
	if err != nil {
		return nil, err
	}
	until := m
	if m.Latest() {
		until = Moment{Index: period.To().Index}
	} else if !m.Time.IsZero() {
		index, err := b.entryAt(ctx, period, m.Time)
		if err != nil {
			return nil, err
		}
		until = Moment{Index: index}
	}
	p := b.plan(period, until)
	p.asked = m
	return p, nil
}

// plan returns the plan for an index or a revision of a period.
func (b *Backups) plan(period *timeline.Period, until Moment) *Plan {
	p := &Plan{Timeline: period.Timeline(), Until: until, backups: b, period: period}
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
	for _, err := range b.Unusable {
		p.Warnings = append(p.Warnings, "a snapshot is not used: "+err.Error())
	}
	return p
}

// choose returns the only period that has a moment.
func (b *Backups) choose(ctx context.Context, m Moment, id archive.ID) (*timeline.Period, error) {
	var all, found []*timeline.Period
	for i := range b.periods {
		if p := &b.periods[i]; id == 0 || p.Timeline() == id {
			all = append(all, p)
		}
	}
	switch {
	case len(b.periods) == 0:
		return nil, errors.Join(append([]error{fmt.Errorf("%w: %s has no snapshot with a manifest to begin from", ErrNotCovered, b.Place)}, b.Unusable...)...)
	case len(all) == 0:
		return nil, offer(fmt.Errorf("%w: no snapshot is of the timeline %s", ErrNotCovered, id), endOf(&b.periods[len(b.periods)-1]))
	case m.Latest():
		return b.latest(ctx, all, id)
	}
	for _, p := range all {
		if covers(p, m) {
			found = append(found, p)
		}
	}
	if len(found) == 0 {
		return nil, notCovered(all, m)
	}
	// Snapshots of an idle store share a revision.
	first := found[0]
	if m.Time.IsZero() && !slices.ContainsFunc(found, func(p *timeline.Period) bool { return !sameCourse(p, first) }) || len(found) == 1 {
		return first, nil
	}
	return nil, ambiguous(fmt.Sprintf("several periods have %s", m), found)
}

// sameCourse says whether two periods that share a revision have the same keys there.
func sameCourse(a, b *timeline.Period) bool {
	x, y := a.Snapshots[0], b.Snapshots[0]
	return x.Timeline == y.Timeline && (x.Timeline != 0 || x.ClusterID == y.ClusterID && x.HashKV == y.HashKV)
}

func ambiguous(why string, periods []*timeline.Period) error {
	const few = 10
	for _, p := range periods[max(len(periods)-few, 0):] {
		how, from, to := "--timeline "+p.Timeline().String(), p.From(), p.To()
		if p.Timeline() == 0 {
			how = "the snapshot " + p.Snapshots[0].Name
		}
		why += fmt.Sprintf("\n  %s: cluster %s, from rev:%d (%s) to rev:%d (%s, entry:%d)",
			how, p.Snapshots[0].ClusterID, from.Revision, ShowTime(from.Time), to.Revision, ShowTime(to.Time), to.Index)
	}
	return fmt.Errorf("%w: %s\nName one of them", ErrAmbiguous, why)
}

// notCovered returns the error for a moment that is in none of the periods.
func notCovered(all []*timeline.Period, m Moment) error {
	order := func(a, b timeline.Edge) int {
		if m.Index != 0 {
			return cmp.Compare(a.Index, b.Index)
		} else if m.Revision != 0 {
			return cmp.Compare(a.Revision, b.Revision)
		}
		return a.Time.Compare(b.Time)
	}
	var before, after *timeline.Period
	for _, p := range all {
		if side(p, m) > 0 && (before == nil || order(p.To(), before.To()) >= 0) {
			before = p
		} else if side(p, m) < 0 && (after == nil || order(p.From(), after.From()) < 0) {
			after = p
		}
	}
	switch {
	case before == nil:
		return offer(fmt.Errorf("%w: %s is before the first snapshot", ErrNotCovered, m), startOf(after))
	case after == nil:
		return offer(fmt.Errorf("%w: %s is after the last entry that can be restored", ErrNotCovered, m), endOf(before))
	}
	return offer(fmt.Errorf("%w: %s is in a gap between two periods", ErrNotCovered, m), endOf(before), startOf(after))
}

// latest returns the period that ends last, unless the place has a trace of something later.
func (b *Backups) latest(ctx context.Context, all []*timeline.Period, id archive.ID) (*timeline.Period, error) {
	last, begins := all[len(all)-1], all[len(all)-1].From().Time
	for _, p := range all { // within a timeline, indexes count and clocks do not
		if p.Timeline() != 0 && p.Timeline() == last.Timeline() {
			if p.To().Index > last.To().Index {
				last = p
			}
			if p.From().Time.Before(begins) {
				begins = p.From().Time
			}
		}
	}
	others := slices.DeleteFunc(slices.Clone(all), func(p *timeline.Period) bool {
		return p == last || p.Timeline() != 0 && p.Timeline() == last.Timeline()
	})
	for _, p := range others {
		// A manifest has whole seconds.
		beside := p.Timeline() != 0 && last.Timeline() != 0 && p.To().Time.After(begins.Add(time.Second))
		if beside || p.To().Revision > last.To().Revision {
			return nil, ambiguous("the newest period does not follow another one: two clusters use this place, or a cluster has lost writes", []*timeline.Period{p, last})
		}
	}
	if len(others) > 0 {
		if _, err := archive.Latest(ctx, b.Place, b.Clock.Now()); errors.Is(err, archive.ErrAmbiguous) {
			return nil, ambiguous("the newest period may be of another store than an older one", append(others, last))
		} else if err != nil && !errors.Is(err, archive.ErrDamaged) { // hidden looks at damaged manifests
			return nil, err
		}
	}
	if err := b.hidden(ctx, last, id); err != nil {
		return nil, offer(err, endOf(last))
	}
	return last, nil
}

// hidden returns an error if files or snapshots that can't be used are later than a period.
func (b *Backups) hidden(ctx context.Context, last *timeline.Period, id archive.ID) error {
	to := last.To()
	if files := b.Files.Of(last.Timeline()); len(files) > 0 && files.End().Last() > to.Index {
		next := files[slices.IndexFunc(files, func(f timeline.File) bool { return f.Last() > to.Index })]
		return fmt.Errorf("%w: no file has the entries %d to %d, and no snapshot follows: the entries up to %d (%s) can't be restored",
			timeline.ErrGap, to.Index+1, next.First()-1, files.End().Last(), ShowTime(files.End().Time))
	}
	for _, f := range slices.Backward(b.Files) {
		if id == 0 && f.After.Timeline != last.Timeline() && f.Time.After(to.Time) {
			return fmt.Errorf("%w: the timeline %s has later entries, up to %s, and no snapshot that they continue", ErrNotCovered, f.After.Timeline, ShowTime(f.Time))
		}
	}
	if len(b.Unusable) == 0 {
		return nil
	}
	snapshots, err := archive.List(ctx, b.Place)
	for _, s := range snapshots {
		if s.Time.After(to.Time) && !slices.ContainsFunc(b.Snapshots, func(m *archive.Manifest) bool { return m.Name == s.Name }) {
			return fmt.Errorf("%w: the snapshot %s is later than all that can be read: %w", ErrNotCovered, s.Name, errors.Join(b.Unusable...))
		}
	}
	return err
}
