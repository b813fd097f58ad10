// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/archive/timeline"
)

// Errors of this package. The text of an error says more.
var (
	// ErrNotCovered says that no period has a moment.
	ErrNotCovered = errors.New("the backups do not have this moment")
	// ErrAmbiguous says that a moment can mean several states.
	ErrAmbiguous = errors.New("the moment is ambiguous")
	// ErrDiffers says that the replayed store is not the one that the cluster had.
	ErrDiffers = errors.New("the replay differs from what the cluster has recorded")
)

// Moment names a state by one of its fields. The zero value is the latest one.
type Moment struct {
	// Index is that of the last entry.
	Index    uint64
	Revision int64
	Time     time.Time
}

// Latest says whether no field is set.
func (m Moment) Latest() bool { return m.Index == 0 && m.Revision == 0 && m.Time.IsZero() }

// String returns the moment as --at takes it.
func (m Moment) String() string {
	switch {
	case m.Index != 0:
		return fmt.Sprintf("entry:%d", m.Index)
	case m.Revision != 0:
		return fmt.Sprintf("rev:%d", m.Revision)
	case !m.Time.IsZero():
		return ShowTime(m.Time)
	}
	return archive.LatestName
}

// ShowTime returns a time as --at takes it.
func ShowTime(t time.Time) string { return t.Local().Format("2006-01-02T15:04:05.000Z07:00") }

// Backups is what a place had when it was listed.
type Backups struct {
	Place archive.Place
	Log   *timeline.Log
	// Clock tells which snapshots have times in the future.
	Clock clockwork.Clock
	timeline.Contents
	periods []timeline.Period
}

// Survey lists a place.
func Survey(ctx context.Context, place archive.Place) (*Backups, error) {
	log, err := timeline.In(place)
	if err != nil {
		return nil, err
	}
	log.Unseal = archive.Unseal(place)
	b := &Backups{Place: place, Log: log, Clock: clockwork.NewRealClock()}
	if b.Contents, err = timeline.Survey(ctx, place); err != nil {
		return nil, err
	}
	all := b.Periods()
	// A snapshot that a person has saved names no timeline. It is no rival of a period that has its state, too.
	b.periods = slices.DeleteFunc(slices.Clone(all), func(p timeline.Period) bool {
		m := p.Snapshots[0]
		return m.Timeline == 0 && slices.ContainsFunc(all, func(o timeline.Period) bool {
			return o.Timeline() != 0 && o.Snapshots[0].ClusterID == m.ClusterID &&
				covers(&o, Moment{Index: m.RaftIndex}) && covers(&o, Moment{Revision: m.Revision})
		})
	})
	return b, nil
}

// Highest returns the highest revision that the place knows, in any timeline.
func (b *Backups) Highest() (revision int64) {
	for _, m := range b.Snapshots {
		revision = max(revision, m.Revision)
	}
	for _, f := range b.Files {
		revision = max(revision, f.Revision)
	}
	for i := range b.periods {
		revision = max(revision, lastRevision(&b.periods[i]))
	}
	return revision
}

// lastRevision returns the highest revision that a period may have. An entry adds at most one.
func lastRevision(p *timeline.Period) int64 {
	last := p.Snapshots[len(p.Snapshots)-1]
	index, revision := last.RaftIndex, last.Revision
	for _, f := range p.Files {
		if f.Revision != 0 && f.Last() > index {
			index, revision = f.Last(), f.Revision
		}
	}
	return revision + int64(p.To().Index-index)
}

// side returns -1 for a moment before a period, 1 for one after it, and 0 for one in it.
func side(p *timeline.Period, m Moment) int {
	from, to := p.From(), p.To()
	before, after := m.Time.Before(from.Time), m.Time.After(to.Time)
	if m.Index != 0 {
		before, after = m.Index < from.Index, m.Index > to.Index
	} else if m.Revision != 0 {
		before, after = m.Revision < from.Revision, m.Revision > lastRevision(p)
	}
	switch {
	case before:
		return -1
	case after:
		return 1
	}
	return 0
}

func covers(p *timeline.Period, m Moment) bool { return side(p, m) == 0 }

// choice is a moment that an error offers.
type choice struct {
	timeline archive.ID
	timeline.Edge
	snapshot string // its name, if the moment is that of a snapshot without a timeline
}

func startOf(p *timeline.Period) choice { return choice{p.Timeline(), p.From(), p.Snapshots[0].Name} }
func endOf(p *timeline.Period) choice   { return choice{p.Timeline(), p.To(), p.Snapshots[0].Name} }

// offer adds to an error the moments that can be restored instead, as flags.
func offer(err error, choices ...choice) error {
	var lines []string
	for _, c := range choices {
		how := fmt.Sprintf("--timeline %s --at entry:%d", c.timeline, c.Index)
		if c.timeline == 0 {
			how = "the snapshot " + c.snapshot + ", without --at"
		}
		var about []string
		if c.Revision != 0 {
			about = append(about, fmt.Sprintf("rev:%d", c.Revision))
		}
		if !c.Time.IsZero() {
			about = append(about, ShowTime(c.Time))
		}
		if about != nil {
			how += " (" + strings.Join(about, ", ") + ")"
		}
		if !slices.Contains(lines, how) {
			lines = append(lines, how)
		}
	}
	if lines == nil {
		return err
	}
	return fmt.Errorf("%w\nThe nearest moments that can be restored:\n  %s", err, strings.Join(lines, "\n  "))
}
