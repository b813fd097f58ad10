// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo"
)

// This file finds incidents. It reads a window of the history, and widens that window until each incident of interest
// has its beginning and its end. So the time of a search depends on the mistake, and not on the length of the history.

const (
	// firstStep is the number of revisions by which a window grows at first. The steps grow where the history is quiet.
	firstStep = 128
	// A search stops looking for what it can do without once it has taken both this time and this work. So a slow
	// machine or network gets the same answer for a small history. A version counts once, and once more for each
	// weighedBytes of its value.
	patience     = 800 * time.Millisecond
	budget       = 1500
	weighedBytes = 4096
)

// search is the state of one search for incidents.
type search struct {
	*history.Reader
	// namespace is empty for the whole cluster.
	namespace string
	// The window has the revisions after since, up to until. oldest and newest are its limits.
	since, until, oldest, newest int64
	// isShortened says that the store has had writes before oldest, which was written at oldestTime.
	isShortened bool
	oldestTime  time.Time
	// earliest and latest are the times that the window is known to cover.
	earliest, latest time.Time

	selections []versions.Selection
	writes     map[written]*undo.Write
	// lacksTimes says that a write has had no time, so that Leases are read, too.
	lacksTimes bool
	// short has the resources whose histories begin inside the window.
	short history.Short
	// asked has the context that was read for the present window.
	asked map[any]bool

	steps [2]int64 // by direction
	began time.Time
	spent int
}

// newSearch returns a search whose window is empty, at the newest revision. floor, unless it is 0, is the revision back
// to which backups extend the history.
func newSearch(ctx context.Context, r *history.Reader, namespace string, floor int64) (*search, error) {
	s := &search{Reader: r, namespace: namespace, writes: map[written]*undo.Write{}, asked: map[any]bool{}, steps: [2]int64{firstStep, firstStep}}
	s.short = history.Short{}
	s.began = time.Now()
	period, err := s.periodAt(ctx, versions.Newest)
	if err != nil {
		return nil, err
	}
	s.newest = period.Until
	s.since = s.newest
	s.until = s.newest
	s.oldest = max(period.Named, period.NamespaceCreated-1, 1)
	s.oldestTime = period.OldestTime
	s.isShortened = period.Named > max(period.NamespaceCreated, 1)
	if floor > 0 && floor < s.oldest {
		s.oldest = floor
		s.oldestTime = time.Time{}
	}
	return s, s.selectAll(ctx)
}

// periodAt asks about namespaces, because these never lose their versions before other resources.
func (s *search) periodAt(ctx context.Context, at versions.Moment) (versions.Period, error) {
	q := versions.Query{Selection: versions.Selection{Prefix: s.Prefix, Resource: &manifest.Namespaces.Resource, Name: s.namespace, Facts: true}, Withheld: true}
	return source.PeriodAt(ctx, s.Source, q, at)
}

// selectAll chooses the resources that the search reads. A search in one namespace also reads the cluster-scoped
// objects, because any incident may include them, and they are rarely written.
func (s *search) selectAll(ctx context.Context) error {
	resources, err := s.Resources(ctx, versions.Moment{Revision: s.oldest})
	if err != nil {
		return err
	}
	resources = slices.DeleteFunc(resources, func(r registry.Resource) bool { return undo.IsBookkeeping(cli.ResourceName(r.Group, r.Plural)) })
	if s.selections, err = s.Grouped(ctx, resources, s.namespace); err != nil || s.namespace == "" || s.From.Access.IsConfined {
		return err
	}
	unplaced := slices.DeleteFunc(resources, func(r registry.Resource) bool {
		return r.Namespaced || r == manifest.Namespaces.Resource || cli.ResourceName(r.Group, r.Plural) == "nodes"
	})
	more, err := s.Grouped(ctx, unplaced, "")
	s.selections = append(s.selections, more...)
	return ignoreDenial(err)
}

func ignoreDenial(err error) error {
	if errors.Is(err, rpctypes.ErrPermissionDenied) {
		return nil
	}
	return err
}

// begin puts the empty window after a revision.
func (s *search) begin(revision int64) {
	s.since = min(max(revision, s.oldest), s.newest)
	s.until = s.since
}

// incidents returns those of the window, from the oldest.
func (s *search) incidents() []*undo.Incident {
	return undo.FindIncidents(slices.Collect(maps.Values(s.writes)), s.since)
}

// mayBeginEarlier says whether an incident may have writes before the window.
func (s *search) mayBeginEarlier(i *undo.Incident) bool {
	return s.since > s.oldest && (i.IsCut() || i.Began().Sub(s.earliest) <= undo.Gap)
}

// mayEndLater says whether an incident may have writes after the window.
func (s *search) mayEndLater(i *undo.Incident) bool {
	return s.until < s.newest && (i.MayContinue() || s.latest.Sub(i.Ended()) <= undo.Gap)
}

// isLost says whether the history may lack the beginning of an incident.
func (s *search) isLost(i *undo.Incident) bool {
	isAtEdge := i.Began().Sub(cmp.Or(s.oldestTime, s.earliest)) <= undo.Gap
	return s.since <= s.oldest && s.isShortened && (i.IsCut() || isAtEdge)
}

// errDense ends the read of a step that has far more writes than the steps before it.
var errDense = errors.New("the step has too many writes")

// isTired says whether the search should only read what it can't do without.
func (s *search) isTired() bool { return s.spent >= budget && time.Since(s.began) >= patience }

// direction is one in which a window grows.
type direction int

const (
	backwards direction = iota
	forwards
)

// grow widens the window by one step. If that step is too dense, grow only makes the next one smaller. A step that is
// optional also ends when the search is tired.
func (s *search) grow(ctx context.Context, to direction, isOptional bool) error {
	step := &s.steps[to]
	since := max(s.since-*step, s.oldest)
	until := s.since
	if to == forwards {
		since = s.until
		until = min(s.until+*step, s.newest)
	}
	before := s.spent
	allowed := max(budget, before)
	err := s.read(ctx, since, until, func() bool {
		return (s.spent-before > allowed && until-since > firstStep) || (isOptional && s.isTired())
	})
	switch {
	case errors.Is(err, errDense):
		*step = max((until-since)/8, firstStep)
		return nil
	case s.spent-before < allowed/16:
		*step *= 8
	case s.spent-before < allowed/2:
		*step *= 2
	}
	return err
}

// read adds the writes after one revision and up to another one, which adjoin the window.
func (s *search) read(ctx context.Context, since, until int64, isDense func() bool) error {
	var all []*undo.Write
	hadTimes := !s.lacksTimes
	earliest := s.earliest
	latest := s.latest
	for _, selection := range s.selections {
		q := versions.Query{Selection: selection, Since: versions.Moment{Revision: since}, Until: versions.Moment{Revision: until}, Changed: true}
		facts, period, err := history.ReadFacts(ctx, s.Source, q, func(v *versions.Version) error {
			s.spent += 1 + len(v.Value)/weighedBytes
			if !v.Earlier && v.Revision > s.oldest {
				s.lacksTimes = s.lacksTimes || v.Time.IsZero()
				widen(&earliest, &latest, v.Time)
			}
			if isDense() {
				return errDense
			}
			return nil
		})
		if err != nil {
			return err
		}
		if selection.Resource != nil && period.Named > max(since, s.oldest) {
			s.short[resourceOf(selection)] = history.ByName(period)
		}
		all = append(all, facts...)
	}
	if hadTimes && s.lacksTimes {
		s.selections = append(s.selections, s.leases())
		return s.read(ctx, min(since, s.since), max(until, s.until), isDense)
	}
	s.earliest = earliest
	s.latest = latest
	s.since = min(since, s.since)
	s.until = max(until, s.until)
	s.add(all)
	clear(s.asked)
	return nil
}

// leases selects the Leases of the control plane, whose renewals are the clock of an etcd.
func (s *search) leases() versions.Selection {
	t, _ := manifest.Find("leases.coordination.k8s.io")
	return versions.Selection{Prefix: s.Prefix, Resource: &t.Resource, Namespace: metav1.NamespaceSystem}
}

// widen makes a span cover a time, unless that is zero.
func widen(earliest, latest *time.Time, t time.Time) {
	if !t.IsZero() && (earliest.IsZero() || t.Before(*earliest)) {
		*earliest = t
	}
	if t.After(*latest) {
		*latest = t
	}
}

// add adds some facts. A version that came as an earlier one is replaced by its write, once the window has that.
func (s *search) add(facts []*undo.Write) {
	maps.DeleteFunc(s.writes, func(_ written, w *undo.Write) bool { return w.IsEarlier && w.Revision > s.since })
	for _, w := range facts {
		id := written{fmt.Sprint(w.ID), w.Revision}
		isInside := w.IsEarlier && w.Revision > s.since
		if s.writes[id] == nil && !isInside {
			s.writes[id] = w
		}
		if !w.IsEarlier {
			widen(&s.earliest, &s.latest, w.Time)
		}
	}
}
