// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"keelson.io/keelson/undo/nature"
)

// This file says which objects a command looks at. An object is not in the plan if:
//
//   - no argument covers it, it was not deleted with an object that one covers, and no such object needs it: Has,
//     selectWithCascade, and along.go
//   - it was deleted before the point in time, or after --until: isInPeriod
//   - it is the wrong one of several objects with its name: deletionOf
//   - it lacks the labels of -l: hasLabels
//   - --exclude names it, its namespace, or what it was deleted with: isExcluded
//
// Events and Leases are not even read, unless an argument names their type.

// Target is what an argument names: one object, or all of a resource if Name is empty.
type Target struct{ Resource, Name string }

// String returns the target as an argument.
func (t Target) String() string { return strings.TrimSuffix(t.Resource+"/"+t.Name, "/") }

func (t Target) has(object Target) bool {
	return t.Resource == object.Resource && slices.Contains([]string{"", object.Name}, t.Name)
}

func anyHas(targets []Target, object Target) bool {
	return slices.ContainsFunc(targets, func(t Target) bool { return t.has(object) })
}

// Scope is what the user has asked for.
type Scope struct {
	// Targets are the arguments. Without any, the scope is wide: it has all objects of the Namespace.
	Targets []Target
	// Chosen takes the place of the arguments and the point in time, for the undo of incidents.
	Chosen *Chosen
	// Namespace is empty for all. It does not narrow a target that has no namespace.
	Namespace string
	// Include has what is wanted although it would be left out. Exclude counts more. Both hold in all namespaces.
	Include, Exclude []Target
	// RestoreStatus has the deleted custom resources that get their old status, and WithoutStatus those that the user
	// accepts without it. Both hold in all namespaces.
	RestoreStatus, WithoutStatus []Target
	// Labels is nil for all.
	Labels labels.Selector
	// HasPoint says that there is a point in time. Without one, each object comes back from its last deletion.
	HasPoint bool

	// Reverts lets the plan change objects that exist, and Prunes lets it delete them.
	Reverts, Prunes bool
	// Manager is the one field manager whose writes are undone. Unknown adds the removals of fields by anybody.
	Manager string
	Unknown bool
	// Force overwrites the later changes that are a conflict.
	Force bool

	// Pauses, WithoutPause, SwapsDisks and AssumesStopped are the user's answers to the questions of an incident.
	Pauses, WithoutPause, SwapsDisks, AssumesStopped bool
	// Manifests says that the objects are printed, and not created. Secrets then need Reveal.
	Manifests, Reveal bool

	// IsConfined says that the user sees little more than the Namespace, so that the plan must stay inside it.
	IsConfined bool

	// Commands builds the advice.
	Commands Commands

	// swap is that of the plan. The consent to a swap names its Secrets.
	swap *DiskSwap
}

// IsWide says whether the user has named neither objects, nor types, nor incidents.
func (s *Scope) IsWide() bool { return len(s.Targets) == 0 && s.Chosen == nil }

// Has says whether the arguments cover an object. namespace is empty if it has none.
func (s *Scope) Has(namespace string, object Target) bool {
	isInside := s.Namespace == "" || s.Namespace == namespace
	if len(s.Targets) == 0 {
		isChosen := s.Chosen == nil || s.Chosen.objects[ID{object.Resource, namespace, object.Name}] != nil
		return isChosen && (isInside || object == Target{Namespaces, s.Namespace})
	}
	isAnywhere := isInside || namespace == ""
	return isAnywhere && anyHas(s.Targets, object)
}

func (h *KeyHistory) target() Target { return Target{h.Resource(), h.Object.Name} }

func (s *Scope) covers(h *KeyHistory) bool { return s.Has(h.Object.Namespace, h.target()) }

// names says whether the user has named an object itself.
func (s *Scope) names(h *KeyHistory) bool {
	isArgument := s.covers(h) && slices.Contains(s.Targets, h.target())
	return isArgument || slices.Contains(s.Include, h.target()) || s.swap.includes(h)
}

// wants says whether the user has named an object, or has included its type.
func (s *Scope) wants(h *KeyHistory) bool { return s.names(h) || anyHas(s.Include, h.target()) }

// lists says whether an argument has the type of an object. That says less than --include: the type may have been given
// for the sake of other objects.
func (s *Scope) lists(h *KeyHistory) bool {
	return s.covers(h) && slices.Contains(s.Targets, Target{Resource: h.Resource()})
}

// Excludes says whether --exclude names an object or its namespace.
func (s *Scope) Excludes(h *KeyHistory) bool {
	isInExcluded := h.Object.Namespace != "" && slices.Contains(s.Exclude, Target{Namespaces, h.Object.Namespace})
	return anyHas(s.Exclude, h.target()) || isInExcluded
}

// Needs says whether a plan may be wrong without the old versions of a resource. Even the resources that controllers
// manage have objects that people have created, or that carry a rollout.
func (s *Scope) Needs(group, plural string) bool {
	resource := schema.GroupResource{Group: group, Resource: plural}.String()
	if slices.Contains(s.Exclude, Target{Resource: resource}) {
		return false
	}
	isAskedFor := slices.ContainsFunc(slices.Concat(s.Targets, s.Include), func(t Target) bool { return t.Resource == resource })
	return isAskedFor || nature.OfResource(group, plural) != nature.Record
}

func (p *planner) isExcluded(d *deletion) bool {
	if len(p.Exclude) == 0 {
		return false
	}
	return p.Excludes(d.KeyHistory) || d.hasCause(func(cause *deletion) bool { return p.Excludes(cause.KeyHistory) })
}

// hasLabels says whether an object has the labels of -l, at the point in time or last. One that can't be read counts:
// the plan then says that it is lost.
func (p *planner) hasLabels(h *KeyHistory) bool {
	if p.Labels == nil {
		return true
	}
	readable := slices.DeleteFunc(slices.Clone(h.Versions), func(v *Version) bool { return !v.readable })
	if len(readable) == 0 {
		return true
	}
	return slices.ContainsFunc([]*Version{h.at(h.Then), readable[len(readable)-1]}, func(v *Version) bool {
		if v == nil || !v.readable {
			return false
		}
		o, err := p.Load(h, v)
		return err != nil || p.Labels.Matches(labels.Set(o.GetLabels()))
	})
}

// changed returns the objects that exist, and that revert looks at.
func (p *planner) changed() (all []*KeyHistory) {
	for _, h := range p.histories {
		if p.isChanged(h) {
			all = append(all, h)
		}
	}
	return all
}

func (p *planner) isChanged(h *KeyHistory) bool {
	wasWritten := !h.Last().Deleted && h.at(h.Then) != h.Last()
	return p.Reverts && wasWritten && p.covers(h) && p.passes(h)
}

// passes says whether neither -l nor --exclude takes an object out.
func (p *planner) passes(h *KeyHistory) bool {
	isSelected := p.names(h) || p.hasLabels(h)
	return isSelected && !p.Excludes(h)
}

// selectDeleted finds the deleted objects that the command looks at. The store does not know who deleted an object, so
// the plan for one field manager has none.
func (p *planner) selectDeleted() {
	if p.Manager != "" {
		return
	}
	var roots []*deletion
	for _, h := range p.histories {
		if !p.covers(h) && !p.isInNamedNamespace(h) {
			continue
		}
		if d := p.deletionOf(h); d != nil {
			p.asked = append(p.asked, d)
			if p.passes(h) && !p.isExcluded(d) {
				roots = append(roots, d)
				p.selected[h] = d
			}
		}
	}
	for _, d := range roots {
		p.selectWithCascade(d)
	}
}

// isInNamedNamespace says whether an object counts because undelete was given its namespace, which need not have been
// deleted.
func (p *planner) isInNamedNamespace(h *KeyHistory) bool {
	namespace := h.Object.Namespace
	return namespace != "" && slices.Contains(p.Targets, Target{Namespaces, namespace}) && p.looksInto(namespace)
}

// looksInto says whether all that was deleted in a named namespace counts, and not only what was deleted with it.
func (p *planner) looksInto(namespace string) bool {
	if p.HasPoint {
		return !p.Reverts
	}
	wasDeleted := len(p.byName[Namespaces+"/"+namespace]) > 0
	return p.Manifests && !wasDeleted
}

// selectWithCascade selects what was deleted with an object: the contents of a namespace or a CRD, and the dependents
// of an owner. They need the labels of -l only if the object lacks them. A deployer's objects never do.
func (p *planner) selectWithCascade(d *deletion) {
	isOnlyNamed := p.names(d.KeyHistory) && !p.hasLabels(d.KeyHistory)
	for _, cascaded := range slices.Backward(p.cascadeOf(d)) { // of two with one name, the later one counts
		if cascaded == nil || p.selected[cascaded.KeyHistory] != nil || p.isExcluded(cascaded) {
			continue
		}
		if isOnlyNamed && !p.hasLabels(cascaded.KeyHistory) {
			continue
		}
		p.selected[cascaded.KeyHistory] = cascaded
		p.selectWithCascade(cascaded)
	}
	for _, deployed := range slices.Backward(p.deployedBy(d)) {
		if p.selected[deployed.KeyHistory] == nil && !p.isExcluded(deployed) {
			deployed.deployer = d
			p.selected[deployed.KeyHistory] = deployed
			p.selectWithCascade(deployed)
		}
	}
}

// cascadeOf returns the effects of a deletion. With a point in time, it returns the objects that had their names then,
// and all that a namespace or a CRD has lost since. Some may be nil.
func (p *planner) cascadeOf(d *deletion) (all []*deletion) {
	if !p.HasPoint {
		return d.effects
	}
	for _, effect := range d.effects {
		all = append(all, p.deletionOf(effect.KeyHistory))
	}
	for _, h := range p.contents[d.Name()] {
		all = append(all, p.deletionOf(h))
	}
	return all
}

// deletionOf returns the deletion of a key that is undone, or nil: that of the object which existed at the point in
// time, and otherwise the last one.
func (p *planner) deletionOf(h *KeyHistory) *deletion {
	all := slices.DeleteFunc(slices.Clone(p.byHistory[h]), func(d *deletion) bool { return !p.isInPeriod(d) })
	if len(all) == 0 {
		return nil
	}
	first, last := all[0], all[len(all)-1]
	if !p.existedThen(first) {
		return last
	}
	// A program has replaced its record before the mistake, which has taken the new one. A user who names the object
	// means the one of the point in time.
	isRecord := p.natureAt(h, first.lastChoice().known) != nature.Declared && !h.Is(PVCs)
	if isRecord && !p.names(h) && !first.isCascaded() && last.isCascaded() {
		return last
	}
	return first
}

// isInPeriod says whether a deletion lies between the point in time and --until. One that has been pending since before
// the point in time is no part of the incident.
func (p *planner) isInPeriod(d *deletion) bool {
	if p.Chosen != nil {
		isLater := p.covers(d.KeyHistory) && d.beganAfterUntil() && p.existedThen(d) && p.wasChangedInPeriod(d.KeyHistory)
		return p.isChosen(d) || isLater
	}
	if d.end == nil && d.start().Revision <= d.Then {
		return false
	}
	if !d.endsAfter(d.Then) {
		return false
	}
	if !d.beganAfterUntil() {
		return true
	}
	return p.Reverts && p.existedThen(d) && p.wasChangedInPeriod(d.KeyHistory) // skip.go calls that a conflict
}

// beganAfterUntil says whether it is known that the object was still there at --until.
func (d *deletion) beganAfterUntil() bool {
	return d.Until != 0 && d.began > d.Until && !d.start().Assumed
}

// existedThen says whether there is a point in time, and the deleted object existed at it.
func (p *planner) existedThen(d *deletion) bool {
	return p.HasPoint && d.createdAt() <= d.Then
}

// isYounger says whether the deleted object was created after the point in time.
func (p *planner) isYounger(d *deletion) bool { return p.HasPoint && !p.existedThen(d) }

// selectNeeded selects what an object needs to exist: its namespace, its CRD, and the PV of a PVC. It returns the
// deletions of these.
func (p *planner) selectNeeded(s *Step) (needed []*deletion) {
	containers := s.containers()
	names := containers[:]
	if s.volume != "" && !p.Manifests {
		names = append(names, PVs+"/"+s.volume)
	}
	for _, name := range names {
		all := p.byName[name]
		if len(all) == 0 {
			continue
		}
		last := all[len(all)-1]
		if last.existsAgain() || p.isExcluded(last) {
			continue
		}
		if last.Is(PVs) && !p.wasRetained(last) { // its disk is gone
			continue
		}
		if p.selected[last.KeyHistory] == nil {
			p.selected[last.KeyHistory] = last
			if inPeriod := p.deletionOf(last.KeyHistory); inPeriod != nil {
				p.selected[last.KeyHistory] = inPeriod
			}
		}
		needed = append(needed, p.selected[last.KeyHistory])
	}
	return needed
}

// unmatched returns the arguments that cover no deleted object.
func (p *planner) unmatched() []Target {
	matched := map[Target]bool{}
	for _, d := range p.asked {
		matched[d.target()] = true
		matched[Target{Resource: d.Resource()}] = true
		if p.isInNamedNamespace(d.KeyHistory) {
			matched[Target{Namespaces, d.Object.Namespace}] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(p.Targets), func(t Target) bool { return matched[t] })
}
