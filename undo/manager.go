// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/undo/fields"
)

// This file undoes the writes of one field manager or of some incidents, and keeps all others.

// unknownManager stands for the writer of a change for which Kubernetes has recorded none.
const unknownManager = "(unknown)"

// write is a version that has changed authored fields.
type write struct {
	*Version
	index   int    // among the object's versions
	manager string // empty if it is unknown
	changed fields.Set
}

// replay follows the writes of one object.
type replay struct {
	*planner
	change   *change
	versions []*Version
	undo     fields.Undo
	// unknown describes the removals of fields that have no manager, and stay.
	unknown []string
	// scaled has the replicas if a write without a manager has set them. That write stays, too.
	scaled fields.Set
	// isCreationUndone says that the manager has created the object.
	isCreationUndone bool
}

// undoWrites sets the target to the object without the writes of the manager.
func (p *planner) undoWrites(c *change) error {
	r := &replay{planner: p, change: c, versions: c.present(), scaled: fields.Set{}}
	if slices.ContainsFunc(r.versions, func(v *Version) bool { return v.Withheld }) {
		c.Note(`the history has only the times of its writes, not their content. If a backup contains the old version, use "revert --to"`)
		c.Unmet = slices.ContainsFunc(fields.Entries(c.now), func(e fields.Entry) bool { return e.Manager == p.Manager })
		return nil
	}
	if err := r.run(); err != nil || r.isCreationUndone {
		return err
	}
	return r.finish()
}

// run goes through the versions, and notes which fields are undone.
func (r *replay) run() error {
	c := r.change
	r.undo = fields.Undo{Shape: &fields.Shape{}, Force: r.Force, Load: r.load}
	var before map[string]any
	var managers []fields.Entry
	for k, v := range r.versions {
		o, err := r.comparable(c, v)
		if err != nil {
			return err
		}
		after := authored(o, c.now)
		entries := fields.Entries(o)
		r.undo.Shape.Learn(entries)
		w := write{Version: v, index: k, changed: r.undo.Shape.Changed(before, after)}
		w.manager = r.undo.Shape.Writer(managers, entries, after, w.changed)
		before = after
		managers = entries
		if v.Revision <= c.Then || len(w.changed) == 0 {
			continue
		}
		c.writes = append(c.writes, write{Version: v, manager: w.manager})
		if k == 0 && r.isUndone(w) {
			r.undoCreation()
			r.isCreationUndone = true
			return nil
		}
		if err := r.add(w, after); err != nil {
			return err
		}
	}
	return nil
}

func (r *replay) load(version int) (map[string]any, error) {
	o, err := r.comparable(r.change, r.versions[version])
	if err != nil {
		return nil, err
	}
	return authored(o, r.change.now), nil
}

func (r *replay) isBeforeUntil(w write) bool {
	return r.change.Until == 0 || w.Revision <= r.change.Until
}

func (r *replay) isUndone(w write) bool {
	if r.Chosen != nil {
		return r.undoes(w.Version)
	}
	return w.manager == r.Manager && r.isBeforeUntil(w)
}

// undoCreation deals with an object that the manager has created.
func (r *replay) undoCreation() {
	c := r.change
	if c.at(c.Then) != nil {
		c.Note(`it replaced an older object with the same name. To restore the older object, use "revert --to"`)
		return
	}
	c.Action = Prune
	if c.Until != 0 {
		c.later = r.changeBetween(c.KeyHistory, c.at(c.Until), c.Last())
	}
}

// add notes a write as one that is undone, or as one that stays. after is the object after it.
func (r *replay) add(w write, after map[string]any) error {
	undo := func(some fields.Set) {
		r.change.Base = cmp.Or(r.change.Base, r.versions[w.index-1])
		r.undo.Add(w.index-1, some)
	}
	if w.index == 0 {
		return nil
	}
	if r.isUndone(w) {
		undo(w.changed)
		return nil
	}
	if r.Chosen != nil {
		// Whoever has made another object after a chosen deletion has changed all that differs.
		if r.undoes(r.change.after(r.versions[w.index-1].Revision)) {
			undo(w.changed)
		}
		return r.undo.Keep(cmp.Or(w.manager, unknownManager), after, w.changed)
	}
	// A write without a manager that sets a field has come through the scale, as an autoscaler's does.
	var removed fields.Set
	if w.manager == "" && r.isBeforeUntil(w) {
		removed = r.undo.Shape.Removed(after, w.changed)
		if replicas := r.replicasOf(r.change.KeyHistory); replicas != nil && w.changed.Touches(replicas) && !removed.Touches(replicas) {
			r.scaled.Add(replicas)
		}
	}
	if len(removed) > 0 && r.Unknown {
		undo(removed)
		w.changed = w.changed.Where(func(path fields.Path) bool { return !removed.Touches(path) })
	} else if len(removed) > 0 {
		r.unknown = append(r.unknown, fmt.Sprintf("%s at revision %d", removed.Names(), w.Revision))
	}
	return r.undo.Keep(cmp.Or(w.manager, unknownManager), after, w.changed)
}

// finish sets the target, and notes the fields that stay.
func (r *replay) finish() error {
	c := r.change
	before := authored(c.now, c.now)
	after, conflicts, err := r.undo.Result(before)
	if err != nil {
		return err
	}
	for _, manager := range slices.Sorted(maps.Keys(conflicts)) {
		c.Note(fmt.Sprintf("conflict: %s changed %s later. To revert it anyway, pass --force", manager, conflicts[manager].Names()))
		c.conflict = true
	}
	if len(r.unknown) > 0 {
		const few = 3
		c.Note(fmt.Sprintf("no manager is known for the removal of %s. To undo that too, pass --include-unknown",
			strings.Join(r.unknown[:min(len(r.unknown), few)], ", ")))
	}
	if len(r.scaled) > 0 {
		c.Note(fmt.Sprintf(`no manager is known for a change of %s, so that change stays. To undo it, use "revert --to"`, r.scaled.Names()))
	}
	if changed := r.undo.Shape.Changed(after, before); len(changed) > 0 {
		c.Changes = changed.All()
		c.target = &unstructured.Unstructured{Object: r.undo.Shape.Restore(c.now.Object, after, changed)}
	}
	return nil
}

func (p *planner) countWriters(writes []write) {
	for _, w := range writes {
		last, known := p.plan.Writers[w.manager]
		if w.manager == "" {
			p.plan.UnknownWrites++
		} else if !known || w.Seconds > last.Unix() {
			p.plan.Writers[w.manager] = time.Unix(w.Seconds, 0)
		}
	}
}

// notesOnDeletions points to the objects of the point in time that are gone. The store does not know who deleted them.
func (p *planner) notesOnDeletions() []string {
	if p.Manager == "" {
		return nil
	}
	var count, since, until int64
	for _, h := range p.histories {
		isGone := h.Last().Deleted && h.at(h.Then) != nil
		if isGone && p.covers(h) && p.passes(h) && h.at(h.Until) == nil {
			count++
			since = max(since, h.Then)
			until = max(until, cmp.Or(h.Until, h.Last().Revision))
		}
	}
	if count == 0 {
		return nil
	}
	return []string{fmt.Sprintf("warning: objects were deleted in this period (%d in total), but --by does not restore them, "+
		`because the store does not record who deletes an object. To preview restoring them, run "%s"`,
		count, p.Commands.Preview(Scope{Targets: p.Targets, Namespace: p.Namespace, Labels: p.Labels}, since, until))}
}
