// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"cmp"
	"slices"

	"keelson.io/keelson/ctl/explain"
	"keelson.io/keelson/ctl/gather"
	"keelson.io/keelson/undo"
)

// maxIncidentRows keeps a view small. A zoom shows the older incidents.
const maxIncidentRows = 100

// incidentRow is an incident in the list.
type incidentRow struct {
	ID         int64  `json:"id"`
	Time       int64  `json:"time"` // 0 if it is unknown
	Namespaces string `json:"namespaces"`
	By         string `json:"by"`
	What       string `json:"what"`
	Selected   bool   `json:"selected"` // the offered command undoes it
}

// group gives each write its incident. Package undo has no use for the steps in the middle of a deletion, such as the
// removal of a finalizer. People may select those too, so they get the incident of that deletion.
func (w *writes) group(incidents []*undo.Incident) {
	w.incidents = incidents
	byRevision := map[int64][]*undo.Incident{} // only a client other than kube-apiserver writes several keys at once
	for _, i := range incidents {
		for _, revision := range slices.Compact(i.RevisionsIn("")) {
			byRevision[revision] = append(byRevision[revision], i)
		}
	}
	type objectID struct{ namespace, object string }
	deleting := map[objectID][]*undo.Incident{}
	for k := range w.all {
		one := &w.all[k]
		id := objectID{one.Namespace, one.Object}
		if one.incidents = byRevision[one.Revision]; one.incidents == nil {
			one.incidents = deleting[id]
		}
		if one.incidents == nil && one.deletes() {
			one.incidents = deleting[objectID{"", undo.Namespaces + "/" + one.Namespace}]
		}
		if one.Terminating {
			deleting[id] = one.incidents
		} else {
			delete(deleting, id)
		}
	}
}

// withIDs returns the incidents that have one of some revisions.
func (w *writes) withIDs(ids []int64) []*undo.Incident {
	return slices.DeleteFunc(slices.Clone(w.incidents), func(i *undo.Incident) bool { return !slices.ContainsFunc(ids, i.Has) })
}

// incidentsOf returns the incidents of some writes, from the oldest.
func incidentsOf(some []*write) (incidents []*undo.Incident) {
	isKnown := map[*undo.Incident]bool{}
	for _, one := range some {
		for _, i := range one.incidents {
			if !isKnown[i] {
				isKnown[i] = true
				incidents = append(incidents, i)
			}
		}
	}
	slices.SortStableFunc(incidents, func(a, b *undo.Incident) int { return cmp.Compare(a.ID(), b.ID()) })
	return incidents
}

// spanOf returns the part of the axis that some incidents cover. Without incidents, the span is zero.
func (w *writes) spanOf(c *choice, incidents ...*undo.Incident) (s span) {
	for _, i := range incidents {
		from := c.x(w.at(i.ID()))
		s = span{min(cmp.Or(s.From, from), from), max(s.To, c.x(w.at(i.LastRevision()))+1)}
	}
	return s
}

// listIncidents sets the rows of the incidents that are in the chosen namespace, and reach into the timeline.
func (w *writes) listIncidents(v *view, c *choice, selected []*undo.Incident) {
	window := v.Timeline.span()
	rows := undo.Rows(slices.DeleteFunc(slices.Clone(w.incidents), func(i *undo.Incident) bool {
		s := w.spanOf(c, i)
		return s.To <= window.From || s.From >= window.To || !i.Touches(c.namespace)
	}))
	v.OlderIncidents = max(0, len(rows)-maxIncidentRows)
	v.Incidents = []incidentRow{}
	for _, row := range rows[:len(rows)-v.OlderIncidents] {
		v.Incidents = append(v.Incidents, incidentRow{
			ID: row.ID(), Time: milliseconds(row.Began()), Namespaces: visible(undo.Few(row.Namespaces())), By: visible(row.By()),
			What: visible(explain.What(gather.ListRow{Row: row, MayBeEarlier: row.IsCut()})), Selected: slices.Contains(selected, row.Incident),
		})
	}
}
