// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/walarchive"
)

// Errors of this package. The text of an error says more.
var (
	// ErrNotCovered says that no period has a moment.
	ErrNotCovered = errors.New("the backups do not cover this point in time")
	// ErrAmbiguous says that a moment can mean several states.
	ErrAmbiguous = errors.New("the point in time is ambiguous")
)

// Moment is a point in time to restore or to read, named by one of its fields. The zero value is the latest one.
type Moment struct {
	// Index is that of the last entry.
	Index    uint64
	Revision int64
	Time     time.Time
}

// Latest says whether no field is set.
func (m Moment) Latest() bool { return m.Index == 0 && m.Revision == 0 && m.Time.IsZero() }

// ReachedBy says whether a store at an entry and a revision has come to the index or the revision of m.
func (m Moment) ReachedBy(index uint64, revision int64) bool {
	reachedIndex := m.Index != 0 && index >= m.Index
	reachedRevision := m.Revision != 0 && revision >= m.Revision
	return reachedIndex || reachedRevision
}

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

// lastRevision returns the highest revision that a period may have. An entry adds at most one.
func lastRevision(p *walarchive.Period) int64 {
	last := p.Snapshots[len(p.Snapshots)-1]
	index := last.RaftIndex
	revision := last.Revision
	for _, f := range p.Files {
		if f.Revision != 0 && f.Last() > index {
			index = f.Last()
			revision = f.Revision
		}
	}
	return revision + int64(p.To().Index-index)
}

// locate returns -1 for a moment before a period, 1 for one after it, and 0 for one in it.
func locate(p *walarchive.Period, m Moment) int {
	from := p.From()
	to := p.To()
	before := m.Time.Before(from.Time)
	after := m.Time.After(to.Time)
	if m.Index != 0 {
		before = m.Index < from.Index
		after = m.Index > to.Index
	} else if m.Revision != 0 {
		before = m.Revision < from.Revision
		after = m.Revision > lastRevision(p)
	}
	switch {
	case before:
		return -1
	case after:
		return 1
	}
	return 0
}

func covers(p *walarchive.Period, m Moment) bool { return locate(p, m) == 0 }

// Choice is a moment that an error offers.
type Choice struct {
	Timeline archive.ID
	walarchive.Edge
	// Snapshot is its name, if the moment is that of a snapshot without a timeline.
	Snapshot string
}

func startOf(p *walarchive.Period) Choice { return Choice{p.Timeline(), p.From(), p.Snapshots[0].Name} }
func endOf(p *walarchive.Period) Choice   { return Choice{p.Timeline(), p.To(), p.Snapshots[0].Name} }

// ChoiceOf returns the moment of a snapshot.
func ChoiceOf(m *archive.Manifest) Choice {
	return Choice{m.Timeline, walarchive.Edge{Index: m.RaftIndex, Revision: m.Revision, Time: m.Time}, m.Name}
}

// String returns the flags that restore the moment, and what is known of it.
func (c Choice) String() string {
	how := fmt.Sprintf("--timeline %s --at entry:%d", c.Timeline, c.Index)
	if c.Timeline == 0 {
		how = "the snapshot " + c.Snapshot + ", without --at"
	}
	var about []string
	if c.Revision != 0 {
		about = append(about, fmt.Sprintf("rev:%d", c.Revision))
	}
	if !c.Time.IsZero() {
		about = append(about, ShowTime(c.Time))
	}
	if about == nil {
		return how
	}
	return how + " (" + strings.Join(about, ", ") + ")"
}

// Offer adds to an error the moments that can be restored instead.
func Offer(err error, choices ...Choice) error {
	if len(choices) == 0 {
		return err
	}
	return &OfferError{Err: err, Choices: choices}
}

// OfferError is an error with at least one moment that can be restored instead.
type OfferError struct {
	Err     error
	Choices []Choice
}

// Unwrap returns the error without the moments.
func (o *OfferError) Unwrap() error { return o.Err }

// Error implements error.
func (o *OfferError) Error() string {
	var lines []string
	for _, c := range o.Choices {
		if !slices.Contains(lines, c.String()) {
			lines = append(lines, c.String())
		}
	}
	return fmt.Sprintf("%v\nThe nearest points in time that can be restored:\n  %s", o.Err, strings.Join(lines, "\n  "))
}
