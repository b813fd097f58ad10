// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"fmt"
	"math"
	"slices"
)

// notesOnEarlierDeletions points to what a namespace or a CRD has lost before its last deletion.
func (p *planner) notesOnEarlierDeletions() (notes []string) {
	for _, d := range p.asked {
		all := p.byHistory[d.KeyHistory]
		if p.HasPoint || !d.isContainer() || len(all) < 2 {
			continue
		}
		if mark := all[len(all)-2].mark(); mark != nil {
			notes = append(notes, fmt.Sprintf("%s was also deleted earlier. To restore it as it was before that deletion, "+
				"pass --since rev:%d.", d.Name(), mark.Revision))
		}
	}
	return notes
}

// possibleDependents returns the deleted objects that may be dependents of those in the plan, but whose owners can't be
// read.
func (p *planner) possibleDependents() (all []*deletion) {
	if p.IsWide() {
		return nil
	}
	first := int64(math.MaxInt64)
	latest := map[string]int64{} // deletion of an owner that may have a Secret, by namespace
	for _, d := range p.selected {
		if d.hasUID() && !d.Is(Namespaces, CRDs, Secrets, Pods) {
			first = min(first, d.began)
			latest[d.Object.Namespace] = max(latest[d.Object.Namespace], d.began)
		}
	}
	for _, h := range p.histories {
		d := p.deletionOf(h)
		if d == nil || p.selected[h] != nil || p.Excludes(h) {
			continue
		}
		isUnreadable := len(d.own) > 0 && !d.hasUID()
		if !isUnreadable {
			continue
		}
		isOldEnough := d.own[0].Revision < max(latest[h.Object.Namespace], latest[""])
		if isOldEnough && d.endsAfter(first-1) {
			all = append(all, d)
		}
	}
	return all
}

func (d *deletion) hasUID() bool {
	return slices.ContainsFunc(d.own, func(v *Version) bool { return v.uid != "" })
}

func (p *planner) notesOnPossibleDependents() (notes []string) {
	const few = 10
	all := p.possibleDependents()
	for _, d := range all[:min(len(all), few)] {
		note := d.Where() + " was deleted, too, and may be a dependent, but its owner references can't be read"
		if known := d.lastChoice().known; known == nil {
			note += ". To read them, " + p.Backups.Advice()
		} else if _, err := p.Load(d.KeyHistory, known); err != nil {
			note += " (" + err.Error() + ")"
		}
		notes = append(notes, note)
	}
	if len(all) > few {
		notes = append(notes, fmt.Sprintf("and %d more such objects", len(all)-few))
	}
	return notes
}
