// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"cmp"
	"maps"
	"slices"
	"sort"

	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/undo"
)

const pageRows = 100

// view is all that the page shows for a choice, except a diff and a plan.
type view struct {
	About about `json:"about"`
	Known int   `json:"known"` // writes before any filter
	Timed bool  `json:"timed"`
	// The values that the filters offer.
	Namespaces []string `json:"namespaces"`
	Resources  []string `json:"resources"`
	Managers   []string `json:"managers"`

	Timeline timeline `json:"timeline"`
	Newer    int      `json:"newer"`    // changes after the end of a zoomed timeline
	Selected span     `json:"selected"` // what the incidents of the choice cover

	Incidents      []incidentRow `json:"incidents"`
	OlderIncidents int           `json:"olderIncidents"` // that the list has no room for

	Total     int       `json:"total"` // changes in the list
	Deletions int       `json:"deletions"`
	Hidden    int       `json:"hidden"` // writes of controllers that the list would have, too
	Page      int       `json:"page"`   // from 0
	Pages     int       `json:"pages"`
	Rows      []row     `json:"rows"`
	Commands  []command `json:"commands"`
	Serve     *command  `json:"serve"` // nil without a selection
}

// row is a change in the list.
type row struct {
	Revision    int64  `json:"revision"`
	Time        int64  `json:"time"` // 0 if it is unknown
	Approximate bool   `json:"approximate"`
	X           int64  `json:"x"` // on the axis
	Operation   string `json:"operation"`
	Namespace   string `json:"namespace"`
	Object      string `json:"object"`
	Manager     string `json:"manager"`
	Fields      string `json:"fields"`
	Release     string `json:"release"` // of Helm
}

func (w *writes) view(c choice, builder commandBuilder) view {
	c.byRevision = c.byRevision || !w.timed
	if w.about.Namespace != "" {
		c.namespace = original(w.about.Namespace)
	}
	v := view{About: w.about, Known: len(w.all), Timed: w.timed, Rows: []row{}, Commands: []command{}}
	w.offer(&v, c.namespace)
	var passed []*write
	for i := range w.all {
		if c.passes(&w.all[i]) {
			passed = append(passed, &w.all[i])
		}
	}
	// The filters do not move the axis, so that people can compare what they see.
	window := c.window
	if window == (span{}) {
		window = span{0, 1}
		if len(w.all) > 0 {
			window = span{c.x(&w.all[0]), c.x(&w.all[len(w.all)-1]) + 1}
		}
	}
	drawn := slices.DeleteFunc(slices.Clone(passed), c.hides)
	v.Timeline = newTimeline(&c, window, drawn, w.colours)
	v.Newer = len(drawn) - sort.Search(len(drawn), func(i int) bool { return c.x(drawn[i]) >= v.Timeline.span().To })

	selected := w.withIDs(c.incidents)
	listed := slices.DeleteFunc(passed, func(one *write) bool { return !c.lists(one, selected) })
	switch {
	case len(selected) > 0:
		v.Selected = w.spanOf(&c, selected...)
		v.Commands = []command{builder.forIncidents(w, selected)}
		v.Serve = builder.forStart(w, selected[0].ID())
	case len(c.incidents) > 0:
		v.Commands = []command{notice("The selected incident was not found", "It may have left the history. Select another incident.")}
	case c.period != span{}:
		// Hiding the controllers only tidies the page, so it must not narrow what the command undoes.
		selected, v.Commands = builder.forPeriod(w, listed)
		if period := w.within(&c); len(period) > 0 {
			v.Serve = builder.forStart(w, firstRevision(&period[0], selected))
		}
	default: // in a selection people look for the first write, and otherwise for the last ones
		slices.Reverse(listed)
	}
	w.listIncidents(&v, &c, selected)
	withHidden := len(listed)
	listed = slices.DeleteFunc(listed, c.hides)
	v.Hidden = withHidden - len(listed)
	v.list(&c, listed)
	return v
}

// lists says whether a write is in the selection, or without one in the window.
func (c *choice) lists(w *write, selected []*undo.Incident) bool {
	if len(c.incidents) > 0 {
		return slices.ContainsFunc(w.incidents, func(i *undo.Incident) bool { return slices.Contains(selected, i) })
	}
	return cmp.Or(c.period, c.window).has(c.x(w))
}

// firstRevision returns the revision at which a period begins. A period never cuts an incident.
func firstRevision(first *write, incidents []*undo.Incident) int64 {
	if len(incidents) == 0 {
		return first.Revision
	}
	return min(first.Revision, incidents[0].ID())
}

// list counts changes, and takes the rows of the chosen page.
func (v *view) list(c *choice, changes []*write) {
	v.Total = len(changes)
	v.Pages = max(1, (len(changes)+pageRows-1)/pageRows)
	v.Page = int(min(c.page, int64(v.Pages-1)))
	for i, w := range changes {
		if w.deletes() {
			v.Deletions++
		}
		if i/pageRows == v.Page {
			v.Rows = append(v.Rows, newRow(c, w))
		}
	}
}

func newRow(c *choice, w *write) row {
	return row{
		Revision: w.Revision, Time: milliseconds(w.Time), Approximate: w.Approximate, X: c.x(w), Operation: w.Operation,
		Namespace: visible(w.Namespace), Object: visible(w.Object), Manager: visible(w.Manager),
		Fields: w.Summary, Release: visible(w.Release),
	}
}

// offer sets the values of the filters: all namespaces, and the resources and managers in the chosen one.
func (w *writes) offer(v *view, namespace string) {
	filterNamespaces := map[string]bool{}
	resources := map[string]bool{}
	writers := map[string]bool{}
	for i := range w.all {
		one := &w.all[i]
		filterNamespaces[one.filterNamespace] = true
		if namespace == "" || one.filterNamespace == namespace {
			resources[one.resource] = true
			writers[one.Manager] = true
		}
	}
	managers := map[string]bool{}
	for names := range writers {
		for _, name := range (&history.Edit{Manager: names}).Managers() {
			managers[name] = true
		}
	}
	v.Namespaces = options(filterNamespaces)
	v.Resources = options(resources)
	v.Managers = options(managers)
}

func options(set map[string]bool) []string {
	names := []string{}
	for _, name := range slices.Sorted(maps.Keys(set)) {
		if name != "" {
			names = append(names, visible(name))
		}
	}
	return names
}
