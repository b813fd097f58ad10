// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"fmt"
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
	var owners []*deletion
	for _, d := range p.selected {
		if d.hasUID() && !d.isContainer() {
			owners = append(owners, d)
		}
	}
	for _, h := range p.histories {
		d := p.deletionOf(h)
		if d == nil || p.selected[h] != nil || p.Excludes(h) {
			continue
		}
		isUnreadable := len(d.own) > 0 && !d.hasUID()
		if isUnreadable && slices.ContainsFunc(owners, d.mayBelongTo) {
			all = append(all, d)
		}
	}
	return all
}

// mayBelongTo says whether the places and the revisions of two objects allow that one was deleted with the other.
func (d *deletion) mayBelongTo(owner *deletion) bool {
	isInReach := slices.Contains([]string{"", d.Object.Namespace}, owner.Object.Namespace)
	wasThere := d.createdAt() < owner.began && d.endsAfter(owner.began-1)
	mayHaveUID := d.own[len(d.own)-1].Revision > owner.createdAt()
	return isInReach && wasThere && mayHaveUID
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
