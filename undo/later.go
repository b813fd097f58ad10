// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/undo/fields"
)

// This file keeps what others have changed since the chosen incidents.

// overwrites says whether the later changes of an object give way.
func (p *planner) overwrites(h *KeyHistory) bool {
	return p.Force || (p.Chosen != nil && p.wants(h))
}

// adviseToOverwrite returns the end of the reason for a conflict.
func (p *planner) adviseToOverwrite(h *KeyHistory) string {
	if p.Chosen != nil {
		return "--include " + h.Name()
	}
	return "--force"
}

// nameOfEnd returns what a message calls the end of the period.
func (p *planner) nameOfEnd() string {
	if p.Chosen != nil {
		return "the incident"
	}
	return "--until"
}

// undoChosenWrites sets the target to the object without the chosen writes.
func (p *planner) undoChosenWrites(c *change, then *Version) error {
	since := slices.DeleteFunc(slices.Clone(c.Versions), func(v *Version) bool { return v.Revision < then.Revision || v.Deleted })
	isUnfit := func(v *Version) bool { return !v.readable || v.kind != then.kind }
	if slices.ContainsFunc(since, isUnfit) { // then the writes can't be told apart
		return p.putBack(c, then)
	}
	c.isByField = true
	r := &replay{planner: p, change: c, versions: since, scaled: fields.Set{}}
	if err := r.run(); err != nil {
		return err
	}
	before := authored(c.now, c.now)
	r.undo.Force = false
	_, conflicts, errConflicts := r.undo.Result(before)
	r.undo.Force = true
	after, _, errAfter := r.undo.Result(before)
	old, errOld := p.comparable(c, then)
	if err := cmp.Or(errConflicts, errAfter, errOld); err != nil {
		return err
	}
	// The old managers tell which fields somebody had declared.
	managers := old.GetManagedFields()
	old = (&unstructured.Unstructured{Object: r.undo.Shape.Restore(c.now.Object, after, r.undo.Shape.Changed(after, before))}).DeepCopy()
	old.SetManagedFields(managers)
	differ := p.compare(c.KeyHistory, old, c.now)
	if !p.overwrites(c.KeyHistory) {
		differ.declared = p.withoutConflicts(c, differ.declared, conflicts)
	}
	p.restore(c, then, old, differ)
	return nil
}

// lastApplied is kubectl's copy of the manifest, which each later apply changes.
var lastApplied = fields.Path{"f:metadata", "f:annotations", "f:" + corev1.LastAppliedConfigAnnotation}

// withoutConflicts notes the fields that others have changed since, and returns the rest.
func (p *planner) withoutConflicts(c *change, changed fields.Set, conflicts fields.Conflicts) fields.Set {
	for _, manager := range slices.Sorted(maps.Keys(conflicts)) {
		later := changed.Where(conflicts[manager].Touches).Where(func(path fields.Path) bool { return !slices.Equal(path, lastApplied) })
		changed = changed.Where(func(path fields.Path) bool { return !conflicts[manager].Touches(path) })
		if len(later) == 0 {
			continue
		}
		c.Note(fmt.Sprintf("conflict: %s changed %s later. To overwrite that change, pass --include %s", manager, later.Names(), c.Name()))
		c.conflict = true
		c.Unmet = true
	}
	return changed
}

// keepLaterReleases leaves the records of a release alone if Helm has added another one since. With old and new records
// side by side, the release would have two deployed revisions.
func (p *planner) keepLaterReleases() {
	if p.Chosen == nil {
		return
	}
	later := map[ID]*KeyHistory{} // by release
	for _, h := range p.existing.all {
		if release := releaseOfRecord(h.ID()); release.Name != "" && p.isLaterRecord(h) {
			later[release] = h
		}
	}
	for _, s := range p.plan.Steps {
		if record := later[releaseOfRecord(s.ID())]; record != nil {
			s.leaveOut(skip{reason: "Helm has written the later record " + record.Object.Name + ", so the history of the release stays as it is"})
		}
	}
}

// isLaterRecord says whether a record that exists is of an operation after the incidents. One that an earlier run of
// the undo has restored is not.
func (p *planner) isLaterRecord(h *KeyHistory) bool {
	created := h.Last().Created
	if created <= p.Chosen.Since || p.Chosen.revisions[created] {
		return false
	}
	return !p.hasOldContent(h, h.at(h.Then), h.Last())
}
