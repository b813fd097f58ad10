// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/undo/fields"
	"keelson.io/keelson/undo/nature"
)

// change is the work on the step of an object that exists.
type change struct {
	*Step
	// now is the object, or nil if it can't be read. target is what it should be, or nil if it needs no write.
	now, target *unstructured.Unstructured
	nature      nature.Nature
	// later names the fields that have changed after --until.
	later string
	// writes are those since the point in time, if the plan is for one field manager.
	writes []write
	// isByField says that the later changes were compared field by field.
	isByField bool
}

// planChanges adds the steps of the objects that exist.
func (p *planner) planChanges() {
	clear(p.plan.Writers) // some steps have been planned before, for the sake of others
	p.plan.UnknownWrites = 0
	planned := map[*KeyHistory]bool{}
	for _, s := range p.plan.Steps {
		planned[s.KeyHistory] = true
	}
	for _, h := range p.changed() {
		// The creations have dealt with a deletion that is a part of the incident.
		isEnding := h.IsPending() && p.Manager == ""
		if planned[h] || isEnding {
			continue
		}
		if s := p.planChange(h); s != nil {
			p.plan.Steps = append(p.plan.Steps, s)
		}
	}
}

// planChange returns the step of an object, or nil if there is nothing to say.
func (p *planner) planChange(h *KeyHistory) *Step {
	if h.Until != 0 && !p.wasChangedInPeriod(h) {
		return p.planKeptFields(h)
	}
	s := &Step{KeyHistory: h, objects: p.Objects, Action: Revert, First: h.after(h.Then), Asked: p.wants(h)}
	c, err := p.findTarget(s)
	p.countWriters(c.writes)
	if err == nil && s.Is(StatefulSets) && s.Action == Revert {
		p.noteStuckPods(s, cmp.Or(c.target, c.now))
	}
	if err == nil && s.Action == Revert {
		p.findDifferencesOfChange(c)
	}
	isIdle := err == nil && c.target == nil && s.Action != Prune
	if isIdle && s.Reason == "" {
		return nil
	}
	if h.Until != 0 && p.Manager == "" && !isIdle && !c.isByField {
		c.later = p.changeBetween(h, h.at(h.Until), h.Last())
	}
	if why := p.whyNotChanged(c); why != (skip{}) {
		s.leaveOut(cmp.Or(p.whyUndecided(c, why), why))
		return s
	}
	// If an object can't be read, nothing says that the manager has written it.
	isUnknownToManager := p.Manager != "" && c.now == nil
	switch {
	case isUnknownToManager, errors.Is(err, errNeedsCluster):
		s.leaveOut(skip{reason: err.Error()})
	case err != nil:
		s.Fail(err.Error())
	case isIdle:
		s.Result = LeftOut
		s.isIdle = true
	case h.IsPending():
		p.failAsPending(s, h)
	case s.Action == Revert:
		s.wanted = func() (*unstructured.Unstructured, error) {
			again, err := p.findTarget(&Step{KeyHistory: h, objects: p.Objects, Action: Revert})
			return again.target, err
		}
		p.orderChange(c)
		p.guardOldKey(c)
	}
	return s
}

// findTarget finds what an object should be. It changes only the step, so several goroutines may call it.
func (p *planner) findTarget(s *Step) (c *change, err error) {
	c = &change{Step: s, nature: p.natureAt(s.KeyHistory, s.Last())}
	then := s.at(s.Then)
	// A bad write may have removed the marks of a deployment.
	if c.nature == nature.Unproven && then != nil && then.readable && p.natureAt(s.KeyHistory, then) == nature.Declared {
		c.nature = nature.Declared
	}
	if c.now, err = s.Now(); err != nil {
		return c, err
	}
	switch {
	case p.Manager != "":
		err = p.undoWrites(c)
	case then == nil:
		s.Action = Prune
	case p.Chosen != nil:
		err = p.undoChosenWrites(c, then)
	default:
		err = p.putBack(c, then)
	}
	if err != nil || c.target == nil {
		return c, err
	}
	c.target = c.target.DeepCopy() // it shares fields with now
	p.dropLostOwners(c)
	p.noteInnerOwners(c)
	if s.Is(CRDs) {
		if err := keepStoredVersions(c); err != nil {
			return c, err
		}
	}
	if len(fields.MergePatch(c.now.Object, c.target.Object)) == 0 {
		c.target = nil
	}
	return c, nil
}

// putBack sets the target to the object with its declared fields as they were at the point in time.
func (p *planner) putBack(c *change, then *Version) error {
	old, err := p.comparable(c, then)
	if err != nil {
		return err
	}
	p.restore(c, then, old, p.compare(c.KeyHistory, old, c.now))
	return nil
}

// restore sets the target to the object with the declared fields of a difference as they are in old.
func (p *planner) restore(c *change, then *Version, old *unstructured.Unstructured, differ difference) {
	p.noteKeptFields(c, differ)
	if len(differ.declared) > 0 {
		c.Base = then
		c.Changes = differ.declared.All()
		c.target = &unstructured.Unstructured{Object: differ.shape.Restore(c.now.Object, differ.was, differ.declared)}
		c.Note(origin(then))
		p.wakeReverted(c, old, differ)
	}
}

// noteKeptFields names the changed fields that are not reverted, although somebody may expect that.
func (p *planner) noteKeptFields(c *change, differ difference) {
	p.noteScaling(c.Step, differ.scaled)
	if len(differ.renewed) > 0 {
		c.Note(fmt.Sprintf("a program renews %s, so that data is not reverted. To revert it, pass --include %s",
			differ.renewed.Names(), c.Name()))
	}
	if unsure := differ.keptOnAGuess(c.now); len(unsure) > 0 {
		c.Note(fmt.Sprintf("a program seems to keep %s up to date, so that is not reverted. "+
			"If the program is a deployment tool, revert the value with kubectl", unsure.Names()))
	}
}

// planKeptFields returns the step of an object of which only such fields have changed before --until, or nil.
func (p *planner) planKeptFields(h *KeyHistory) *Step {
	then, until := h.at(h.Then), h.at(h.Until)
	if then == until {
		return nil
	}
	old, errOld := p.Load(h, then)
	last, errLast := p.Load(h, until)
	if cmp.Or(errOld, errLast) != nil { // wasChangedInPeriod has read both
		return nil
	}
	s := &Step{KeyHistory: h, objects: p.Objects, Action: Revert, First: h.after(h.Then), Outcome: Outcome{Result: LeftOut}}
	c := &change{Step: s, now: last, nature: p.natureAt(h, until)}
	p.noteKeptFields(c, p.compare(h, old, last))
	if s.Reason == "" || p.whyNotChanged(c) != (skip{}) {
		return nil
	}
	return s
}

// dropLostOwners keeps only those of the references that come back whose owners exist, or come back too. The garbage
// collector would delete the object otherwise.
func (p *planner) dropLostOwners(c *change) {
	refs := c.target.GetOwnerReferences()
	kept := slices.DeleteFunc(slices.Clone(refs), func(ref metav1.OwnerReference) bool {
		mayExist := p.ClosedKinds[KindOf(ref).GroupKind()] // the dry run asks for an administrator then
		if mayExist || HasOwner(c.now, ref) || p.existing.hasOwner(c.Object.Namespace, ref) || p.restoredUIDs[ref.UID] {
			return false
		}
		c.Note(LostOwner(ref))
		return true
	})
	if len(kept) == 0 {
		kept = nil // removes the field
	}
	if len(kept) < len(refs) {
		c.target.SetOwnerReferences(kept)
	}
}

// HasOwner says whether an object has a reference.
func HasOwner(o *unstructured.Unstructured, ref metav1.OwnerReference) bool {
	return slices.ContainsFunc(o.GetOwnerReferences(), func(is metav1.OwnerReference) bool { return is.UID == ref.UID })
}

// LostOwner is the note for a reference that does not come back.
func LostOwner(ref metav1.OwnerReference) string {
	return fmt.Sprintf("without the reference to its owner %s %s, which no longer exists", ref.Kind, ref.Name)
}

// wasChangedInPeriod says whether a declared field has changed between the point in time and --until. For one field
// manager, any write counts.
func (p *planner) wasChangedInPeriod(h *KeyHistory) bool {
	if p.Manager != "" {
		return h.at(h.Then) != h.at(h.Until)
	}
	return p.changeBetween(h, h.at(h.Then), h.at(h.Until)) != ""
}

// changeBetween names the declared fields in which two versions differ, each of which may be nil. If one can't be read,
// all may differ.
func (p *planner) changeBetween(h *KeyHistory, a, b *Version) string {
	const whole = "the object"
	if a == b {
		return ""
	}
	if a == nil || b == nil || !a.readable || !b.readable {
		return whole
	}
	old, errOld := p.Load(h, a)
	now, errNow := p.Load(h, b)
	if cmp.Or(errOld, errNow) != nil {
		return whole
	}
	return p.compare(h, old, now).declared.Names()
}

// guardConflicts keeps the new objects that an object in conflict still names. The graph does not have the references
// of an Ingress or a custom resource, so any field counts.
func (p *planner) guardConflicts() {
	prunes := map[string][]*Step{} // by name
	for _, s := range p.plan.Open() {
		if s.Action == Prune {
			prunes[s.Object.Name] = append(prunes[s.Object.Name], s)
		}
	}
	for _, user := range p.plan.Steps {
		if !user.conflict || user.Action == Create || len(prunes) == 0 {
			continue
		}
		now, err := user.Now()
		if err != nil {
			continue // then it would have failed
		}
		delete(now.Object, "metadata")
		eachText(now.Object, func(text string) {
			for _, s := range prunes[text] {
				if user.isInReachOf(s.KeyHistory) && s.IsOpen() {
					s.leaveOut(skip{reason: fmt.Sprintf("conflict: not deleted, because %s is not reverted and still refers to this name",
						user.Name()), conflict: true})
				}
			}
		})
	}
}

// eachText passes the strings in a value to fn.
func eachText(value any, fn func(string)) {
	switch v := value.(type) {
	case string:
		fn(v)
	case []any:
		for _, element := range v {
			eachText(element, fn)
		}
	case map[string]any:
		for _, field := range v {
			eachText(field, fn)
		}
	}
}
