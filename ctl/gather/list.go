// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"context"
	"fmt"
	"slices"

	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/undo"
)

// ListLength is the number of rows in a list of incidents.
const ListLength = 10

// ListOptions say which incidents a list has.
type ListOptions struct {
	// Since and Until may be zero. An incident counts if it has a write between them.
	Since, Until versions.Moment
	// All asks for each incident, and not only for the newest ones.
	All bool
}

// List has the newest incidents of a namespace, or of the cluster.
type List struct {
	// Rows are from the newest.
	Rows []ListRow
	// SearchedSince is set if the search has given up before the list was full. It is the revision where it stopped.
	SearchedSince int64
	// Oldest is set if the search has reached the beginning of a history that lacks earlier writes.
	Oldest versions.Period
}

// ListRow is an incident in a list.
type ListRow struct {
	undo.Row
	// IsLost says that the history may lack the beginning, and MayBeEarlier that the search has not looked for it.
	IsLost, MayBeEarlier bool
}

// lister is the work on a list.
type lister struct {
	*search
	ListOptions
	// after and upTo are the revisions of the options.
	after, upTo int64
}

// ListIncidents returns the incidents of the Reader's namespace.
func ListIncidents(ctx context.Context, r *history.Reader, options ListOptions) (*List, error) {
	s, err := newSearch(ctx, r, r.Namespace, 0)
	if err != nil {
		return nil, err
	}
	l := &lister{search: s, ListOptions: options}
	if l.after, err = s.revisionAt(ctx, options.Since, 0); err != nil {
		return nil, fmt.Errorf("can't use --since: %w", err)
	}
	if l.upTo, err = s.revisionAt(ctx, options.Until, s.newest); err != nil {
		return nil, fmt.Errorf("can't use --until: %w", err)
	}
	s.begin(l.upTo)
	for {
		rows := l.rows()
		isDone, err := l.advance(ctx, rows)
		if err != nil {
			return nil, err
		}
		if isDone {
			return l.list(rows), nil
		}
	}
}

// revisionAt returns the revision of a point in time, or otherwise if that is zero.
func (s *search) revisionAt(ctx context.Context, at versions.Moment, otherwise int64) (int64, error) {
	if at == (versions.Moment{}) {
		return otherwise, nil
	}
	period, err := s.periodAt(ctx, at)
	return period.Since, err
}

// rows returns the list as the window has it.
func (l *lister) rows() []undo.Row {
	incidents := slices.DeleteFunc(l.incidents(), func(i *undo.Incident) bool {
		return !i.Touches(l.namespace) || i.LastRevision() <= l.after || i.ID() > l.upTo
	})
	if !l.All {
		rows := undo.Rows(incidents)
		return rows[:min(len(rows), ListLength)]
	}
	var rows []undo.Row
	for _, i := range slices.Backward(incidents) {
		rows = append(rows, undo.Row{Incident: i})
	}
	return rows
}

// advance reads what some rows lack, and says whether they lack nothing.
func (l *lister) advance(ctx context.Context, rows []undo.Row) (isDone bool, _ error) {
	var incidents []*undo.Incident
	for _, row := range rows {
		incidents = append(incidents, row.Incident)
	}
	early := slices.DeleteFunc(slices.Clone(incidents), func(i *undo.Incident) bool { return !l.mayBeginEarlier(i) })
	late := slices.DeleteFunc(slices.Clone(incidents), func(i *undo.Incident) bool { return !l.mayEndLater(i) })
	isMistake := func(i *undo.Incident) bool { return i.Program() == "" } // a program may have been writing for days
	isFull := !l.All && len(rows) == ListLength
	hasRoom := l.since > max(l.oldest, l.after) && !isFull
	// With a mistake in hand, the search does not keep the user waiting, unless they have said how far it should go.
	mustFill := l.All || l.after > 0 || !slices.ContainsFunc(incidents, isMistake)
	switch {
	case slices.ContainsFunc(late, isMistake):
		return false, l.grow(ctx, forwards, false)
	case slices.ContainsFunc(early, isMistake), hasRoom && mustFill:
		return false, l.grow(ctx, backwards, false)
	case (len(early) > 0 || hasRoom) && !l.isTired():
		return false, l.grow(ctx, backwards, true)
	case len(late) > 0 && !l.isTired():
		return false, l.grow(ctx, forwards, true)
	}
	isNew, err := l.readContext(ctx, incidents)
	return !isNew, err
}

func (l *lister) list(rows []undo.Row) *List {
	list := &List{}
	l.WarnOfShort(l.short)
	for _, row := range rows {
		list.Rows = append(list.Rows, ListRow{row, l.isLost(row.Incident), l.mayBeginEarlier(row.Incident)})
	}
	switch {
	case l.since <= l.after, !l.All && len(rows) == ListLength:
	case l.since > l.oldest:
		list.SearchedSince = l.since
	case l.isShortened:
		list.Oldest = versions.Period{Oldest: l.oldest, OldestTime: l.oldestTime}
	}
	return list
}
