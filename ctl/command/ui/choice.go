// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"
)

// span is a part of the timeline's axis, in milliseconds or revisions. To is not in it. The zero span is everything.
type span struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

func (s span) has(x int64) bool {
	if s == (span{}) {
		return true
	}
	return s.From <= x && x < s.To
}

// choice is what the user has chosen on the page.
type choice struct {
	namespace, resource, manager, operation string
	search                                  string // a part of the object's name, in lower case
	routine                                 bool   // with Events and Leases
	controllers                             bool   // with the routine writes of controllers

	byManager, byRevision bool // the colours and the axis of the timeline
	window, period        span // what the timeline shows, and what the list shows
	page                  int64
	// incidents has the IDs of the selected ones, which take the place of a period.
	incidents []int64
}

// maxNumber is far beyond all times and revisions. Sums of such numbers stay exact, also in JavaScript.
const maxNumber = 1 << 50

func parseChoice(q url.Values) (choice, error) {
	c := choice{
		namespace: original(q.Get("namespace")), resource: original(q.Get("resource")), manager: original(q.Get("manager")),
		operation: q.Get("operation"), search: strings.ToLower(strings.TrimSpace(q.Get("search"))), routine: q.Get("routine") != "",
		byManager: q.Get("by") == "manager", byRevision: q.Get("axis") == "revision", controllers: q.Get("controllers") == "show",
	}
	for name, to := range map[string]*int64{
		"start": &c.window.From, "end": &c.window.To, "from": &c.period.From, "to": &c.period.To, "page": &c.page,
	} {
		if text := q.Get(name); text != "" {
			n, err := strconv.ParseInt(text, 10, 64)
			if err != nil || n < 0 || n > maxNumber {
				return c, fmt.Errorf("%s=%q in the URL must be a number from 0 to %d", name, text, int64(maxNumber))
			}
			*to = n
		}
	}
	for text := range strings.FieldsSeq(q.Get("incident")) {
		id, err := strconv.ParseInt(text, 10, 64)
		if err != nil || id < 1 {
			return c, fmt.Errorf("incident=%q in the URL must be the ID of an incident", text)
		}
		c.incidents = append(c.incidents, id)
	}
	for _, s := range []span{c.window, c.period} {
		if s != (span{}) && s.From >= s.To {
			return c, fmt.Errorf("the period from %d to %d in the URL is invalid, because its end must be after its start", s.From, s.To)
		}
	}
	return c, nil
}

// x returns the position of a write on the axis.
func (c *choice) x(w *write) int64 {
	if c.byRevision {
		return w.Revision
	}
	return w.at
}

// hides says whether a write is only counted. Events and Leases have a filter of their own.
func (c *choice) hides(w *write) bool { return !c.controllers && w.ByController && !w.routine }

// passes says whether a write passes the filters, apart from that for controllers.
func (c *choice) passes(w *write) bool {
	switch {
	case c.namespace != "" && w.filterNamespace != c.namespace:
		return false
	case !c.matchesResource(w):
		return false
	case c.operation != "" && w.Operation != c.operation:
		return false
	case !c.matchesManager(w):
		return false
	}
	return c.search == "" || strings.Contains(strings.ToLower(w.Object), c.search)
}

// matchesResource says whether a write passes the filter for resources. Events and Leases pass only on request.
func (c *choice) matchesResource(w *write) bool {
	if w.resource == c.resource {
		return true
	}
	if c.resource != "" {
		return false
	}
	return c.routine || !w.routine
}

// matchesManager says whether a write passes the filter for managers.
func (c *choice) matchesManager(w *write) bool {
	if c.manager == "" || w.Manager == c.manager {
		return true
	}
	// Contains spares most writes the allocation of MayBeBy.
	return strings.Contains(w.Manager, c.manager) && w.MayBeBy(c.manager)
}
