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

	"keelson.io/keelson/internal/nature"
	"keelson.io/keelson/internal/undo/fields"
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
}

// planChanges adds the steps of the objects that exist.
func (p *planner) planChanges() {
	planned := map[*Life]bool{}
	for _, s := range p.plan.Steps {
		planned[s.Life] = true
	}
	for _, l := range p.changed() {
		// The creations have dealt with a deletion that is a part of the incident.
		isEnding := l.IsPending() && p.Manager == ""
		if planned[l] || isEnding {
			continue
		}
		if s := p.planChange(l); s != nil {
			p.plan.Steps = append(p.plan.Steps, s)
		}
	}
	if p.Manager != "" {
		p.countDeletions()
	}
}

// planChange returns the step of an object, or nil if there is nothing to say.
func (p *planner) planChange(l *Life) *Step {
	if l.Until != 0 && !p.wasChangedInPeriod(l) {
		return nil
	}
	s := &Step{Life: l, objects: p.Objects, Action: Revert, First: l.after(l.Then), Asked: p.wants(l)}
	c, err := p.aim(s)
	p.countWriters(c.writes)
	isIdle := err == nil && c.target == nil && s.Action != Prune
	if isIdle && s.Reason == "" {
		return nil
	}
	if l.Until != 0 && p.Manager == "" && !isIdle {
		c.later = p.changeBetween(l, l.at(l.Until), l.Last())
	}
	if why := p.whyNotChanged(c); why != (skip{}) {
		s.leaveOut(why)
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
	case l.IsPending():
		p.failAsPending(s, l)
	case s.Action == Revert:
		s.wanted = func() (*unstructured.Unstructured, error) {
			again, err := p.aim(&Step{Life: l, objects: p.Objects, Action: Revert})
			return again.target, err
		}
	}
	return s
}

// aim finds what an object should be. It changes only the step, so several goroutines may call it.
func (p *planner) aim(s *Step) (c *change, err error) {
	c = &change{Step: s, nature: s.natureOf(s.Last())}
	then := s.at(s.Then)
	// A bad write may have removed the marks of a deployment.
	if c.nature == nature.Unproven && then != nil && then.nature == nature.Declared {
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
	default:
		err = p.putBack(c, then)
	}
	if err != nil || c.target == nil {
		return c, err
	}
	c.target = c.target.DeepCopy() // it shares fields with now
	p.dropLostOwners(c)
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

// putBack aims at the declared fields of the point in time.
func (p *planner) putBack(c *change, then *Version) error {
	old, err := p.comparable(c, then)
	if err != nil {
		return err
	}
	differ := p.compare(c.Life, old, c.now)
	if differ.kept.Touches(replicas) {
		count, _, _ := unstructured.NestedInt64(differ.was, "spec", "replicas")
		c.Note(fmt.Sprintf("an autoscaler seems to set its replicas, so they stay: they were %d", count))
	}
	if len(differ.renewed) > 0 {
		c.Note(fmt.Sprintf("a program renews %s, which stays: --include %s puts it back", differ.renewed.Names(), c.Name()))
	}
	if c.Is(PVCs) {
		NoteVolume(&c.Verdict, old, c.now)
	}
	if len(differ.declared) > 0 {
		c.Base = then
		c.Changes = differ.declared.Names()
		c.target = &unstructured.Unstructured{Object: differ.shape.Restore(c.now.Object, differ.was, differ.declared)}
		c.Note(origin(then))
	}
	return nil
}

// dropLostOwners keeps only those of the references that come back whose owners exist, or come back too. The garbage
// collector would delete the object otherwise.
func (p *planner) dropLostOwners(c *change) {
	refs := c.target.GetOwnerReferences()
	kept := slices.DeleteFunc(slices.Clone(refs), func(ref metav1.OwnerReference) bool {
		if HasOwner(c.now, ref) || p.existing.hasOwner(c.Object.Namespace, ref) || p.returning[ref.UID] {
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
	return fmt.Sprintf("without the reference to its owner %s %s, which is gone", ref.Kind, ref.Name)
}

// wasChangedInPeriod says whether a declared field has changed between the point in time and --until. For one field
// manager, any write counts.
func (p *planner) wasChangedInPeriod(l *Life) bool {
	if p.Manager != "" {
		return l.at(l.Then) != l.at(l.Until)
	}
	return p.changeBetween(l, l.at(l.Then), l.at(l.Until)) != ""
}

// changeBetween names the declared fields in which two versions differ, each of which may be nil. If one can't be read,
// all may differ.
func (p *planner) changeBetween(l *Life, a, b *Version) string {
	const whole = "the object"
	if a == b {
		return ""
	}
	if a == nil || b == nil || !a.readable || !b.readable {
		return whole
	}
	old, errOld := p.Load(l, a)
	now, errNow := p.Load(l, b)
	if cmp.Or(errOld, errNow) != nil {
		return whole
	}
	return p.compare(l, old, now).declared.Names()
}

// guardConflicts keeps the new objects that an object in conflict still names, as a Deployment names its Secret.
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
				isInReach := slices.Contains([]string{"", s.Object.Namespace}, user.Object.Namespace) || s.Object.Namespace == ""
				if isInReach && s.IsOpen() {
					s.leaveOut(skip{reason: fmt.Sprintf("conflict: %s stays as it is, and has this name in a field", user.Name()), conflict: true})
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
