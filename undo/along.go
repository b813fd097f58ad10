// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"slices"
	"time"
)

// What an object needs comes back with it, if that existed at the point in time and is missing now.

// subject is an object in the command's scope that may need others.
type subject struct {
	*KeyHistory
	// deletion is nil unless the command undoes a deletion of the object.
	deletion *deletion
	// isBystander says that the command covers the object, but that nothing has happened to the object itself.
	isBystander bool
}

// subjects returns the objects in the scope that may need others, in the order of their keys.
func (p *planner) subjects() (all []subject) {
	for _, h := range p.known {
		if !h.mayNeed() {
			continue
		}
		s := subject{KeyHistory: h, deletion: p.selected[h]}
		if h.isMadeByWorkload(h.lastReadable()) && !p.wants(h) {
			continue
		}
		isHit := s.deletion != nil || (p.Histories[h.Key] == h && p.isChanged(h))
		s.isBystander = !isHit && !p.names(h)
		if isHit || p.coversLiving(h) {
			all = append(all, s)
		}
	}
	return all
}

// coversLiving says whether the scope has a workload that exists. undelete has such workloads only if it covers a whole
// namespace.
func (p *planner) coversLiving(h *KeyHistory) bool {
	if h.Last().Deleted || h.IsPending() || !h.isWorkload() || !p.HasPoint || p.Manager != "" {
		return false
	}
	isCovered := p.covers(h) && (p.Reverts || p.IsWide())
	if p.Chosen != nil {
		isCovered = p.Chosen.namespaces[h.Object.Namespace] && slices.Contains([]string{"", h.Object.Namespace}, p.Namespace)
	}
	return (isCovered || p.isInNamedNamespace(h)) && p.passes(h)
}

// possibleEdges returns the edges of each version that a subject may have after the plan. It needs no plan, so it can
// say what has to be read for one.
func (p *planner) possibleEdges(s subject) (all []*edges) {
	versions := []*Version{s.at(s.Then), s.Last()}
	if s.deletion != nil {
		then, last := p.choices(s.deletion)
		versions = []*Version{then.known, last.known, s.Last()}
	}
	for _, v := range slices.Compact(versions) {
		all = append(all, p.edgesAt(s.KeyHistory, v))
	}
	return all
}

// edgesAfter returns the edges of an object after its step, which may be nil. The result is nil if the object is then
// gone, or has ended.
func (p *planner) edgesAfter(h *KeyHistory, s *Step) (e *edges) {
	now := p.existing.byID[h.ID()]
	switch {
	case s.takesEffect() && s.Action == Prune:
		return nil
	case s.takesEffect() && s.Action == Create && now == nil:
		return p.edgesAt(h, s.Base)
	case s.takesEffect() && s.Action == Revert:
		if wanted, err := s.Wanted(); err == nil { // its write reports the error
			return edgesOf(h, wanted)
		}
	}
	if now == nil || now.IsPending() || p.edgesAt(now, now.Last()).hasEnded {
		return nil
	}
	return p.edgesAt(now, now.Last())
}

// takesEffect says whether a step, which may be nil, is done or is still to be done.
func (s *Step) takesEffect() bool { return s != nil && (s.IsOpen() || s.Result == s.Action.Done()) }

// plannedEdges is edgesAfter for a plan that is still in the making.
func (p *planner) plannedEdges(s subject) []*edges {
	var step *Step
	switch {
	case s.deletion != nil && !s.deletion.existsAgain():
		step = p.planCreation(s.deletion)
	case p.Histories[s.Key] == s.KeyHistory && p.isChanged(s.KeyHistory):
		step = p.planChange(s.KeyHistory)
	}
	if e := p.edgesAfter(s.KeyHistory, step); e != nil && (p.Manager == "" || step.takesEffect()) {
		return []*edges{e}
	}
	return nil
}

// needsOf returns what a subject with some edges needs. That includes the PVCs of the replicas that a StatefulSet has
// had earlier. An operator needs the Secrets and PVCs that were deleted with its custom resource.
func (p *planner) needsOf(s subject, e *edges) []need {
	all := slices.Clone(e.needs)
	if e.claims != nil {
		for _, h := range p.contentsByResource(s.Object.Namespace, PVCs) {
			if e.claims.isSpare(h.ID()) {
				all = append(all, need{h.ID(), true})
			}
		}
	}
	if s.deletion != nil && s.IsCustom() {
		for _, effect := range s.deletion.effects {
			if effect.Is(Secrets, PVCs) {
				all = append(all, need{ID: effect.ID()})
			}
		}
	}
	return all
}

// contentsByResource returns the histories of a resource in a namespace.
func (p *planner) contentsByResource(namespace, resource string) []*KeyHistory {
	return p.byArea[Area{Namespace: namespace, Resource: resource}]
}

// usesPoint says whether a subject is to get what it had at the point in time, and not just before its deletion.
func (p *planner) usesPoint(s subject) bool { return s.deletion == nil || p.existedThen(s.deletion) }

// had returns the version of a needed object that a subject had, or nil.
//
// Without a point in time, the object may have gone first, as it does with "kubectl delete -f". The subject can't start
// without a required object, so the last one counts. An optional one counts only if it went just before the subject.
func (p *planner) had(s subject, n need) (*KeyHistory, *Version) {
	h := p.byID[n.ID]
	if h == nil {
		return nil, nil
	}
	if p.usesPoint(s) {
		return h, h.at(h.Then)
	}
	if v := h.at(s.deletion.began - 1); v != nil {
		return h, v
	}
	for _, d := range slices.Backward(p.byHistory[h]) {
		if d.endsAfter(s.deletion.began-1) || len(d.own) == 0 {
			continue
		}
		if !n.isOptional || areWithin(d.end, s.deletion.start(), Nearby) {
			return h, d.lastChoice().wanted
		}
		break
	}
	return h, nil
}

// areWithin says whether two writes are known to have been close in time.
func areWithin(a, b *Version, distance time.Duration) bool {
	isTimed := func(v *Version) bool { return v != nil && v.Seconds > 0 && !v.Assumed }
	return isTimed(a) && isTimed(b) && (time.Duration(a.Seconds-b.Seconds)*time.Second).Abs() <= distance
}

// endOf returns the deletion of a version's object, or nil if that object still exists.
func (p *planner) endOf(h *KeyHistory, v *Version) *deletion {
	for _, d := range p.byHistory[h] {
		if slices.Contains(d.own, v) {
			return d
		}
	}
	return nil
}

// selectNeeds selects the deleted objects that the subjects need.
func (p *planner) selectNeeds(edgesOf func(subject) []*edges) {
	for _, s := range p.subjects() {
		for _, e := range edgesOf(s) {
			for _, n := range p.needsOf(s, e) {
				h, had := p.had(s, n)
				d := p.endOf(h, had)
				switch {
				case d == nil:
				case p.comesAlong(s, n, d):
					p.selectAsNeeded(d)
				case d.existsAgain() && had.Withheld && !n.isOptional && !p.isExcluded(d):
					p.uncompared = append(p.uncompared, MissingContent{h, had.Revision, h.after(had.Revision).Revision})
				}
			}
		}
	}
}

// comesAlong says whether a deleted object that a subject had comes back with that subject.
func (p *planner) comesAlong(s subject, n need, d *deletion) bool {
	if p.isExcluded(d) || (p.standsBy(s, n) && !p.isInPeriod(d)) {
		return false
	}
	if p.PresentIsUnknown { // the object may well exist, and only a missing PVC would go unnoticed
		return s.Is(StatefulSets) && d.Is(PVCs)
	}
	now := d.KeyHistory
	if related := p.Related[d.Key]; related != nil && d.Last().Assumed {
		now = related
	}
	return now.Last().Deleted || now.IsPending() || p.isUnfinished(now)
}

// isUnfinished says whether an interrupted undo has created an object that exists.
func (p *planner) isUnfinished(h *KeyHistory) bool {
	now, err := p.Load(h, h.Last())
	return err == nil && IsUnfinished(now)
}

func (p *planner) selectAsNeeded(d *deletion) {
	p.selected[d.KeyHistory] = cmp.Or(p.selected[d.KeyHistory], d)
	p.needed[d.KeyHistory] = true
	if p.creations[d.KeyHistory] != nil { // it was planned as an owner
		p.planNeeded(p.selected[d.KeyHistory])
	}
}
