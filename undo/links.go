// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/types"
)

// This file turns the edges of the graph into links between the steps of a plan.

// link leads to the step of an object that another object needs, or has deployed.
type link struct {
	*Step
	isOptional bool
}

// linkSteps gives each creation and revert its links, and puts the step after them.
func (p *planner) linkSteps() {
	for _, s := range p.subjects() {
		step := p.steps[s.ID()]
		e := p.edgesAfter(s.KeyHistory, step)
		if !step.takesEffect() || e == nil {
			continue
		}
		for _, n := range p.needsOf(s, e) {
			if other := p.steps[n.ID]; other != nil && other.Action != Prune {
				step.links = append(step.links, link{other, n.isOptional})
			}
		}
	}
	for _, s := range p.plan.Open() {
		if s.Action != Create || !s.IsDeployer() {
			continue
		}
		for _, d := range p.deployedBy(p.selected[s.KeyHistory]) {
			if other := p.steps[d.ID()]; other != nil {
				s.links = append(s.links, link{other, !other.Is(Secrets, PVCs) && !other.IsDeployer()})
			}
		}
	}
	isOrdered := map[*Step]bool{}
	for _, s := range p.plan.Steps {
		s.orderByLinks(isOrdered)
	}
	creations := slices.IndexFunc(p.plan.Steps, func(s *Step) bool { return s.Action != Create })
	if creations < 0 {
		creations = len(p.plan.Steps)
	}
	slices.SortStableFunc(p.plan.Steps[:creations], func(a, b *Step) int { return cmp.Compare(a.Stage, b.Stage) })
}

// orderByLinks puts a step after its links. Deployers can form a cycle.
func (s *Step) orderByLinks(isOrdered map[*Step]bool) {
	if isOrdered[s] {
		return
	}
	isOrdered[s] = true
	for _, l := range s.links {
		if l.IsOpen() {
			l.orderByLinks(isOrdered)
			s.Stage = max(s.Stage, l.Stage+1)
		}
	}
}

// Needs says whether the graph has an edge from the object of a step to that of another one.
func (s *Step) Needs(other *Step) bool {
	return slices.ContainsFunc(s.links, func(l link) bool { return l.Step == other })
}

// MayNeed is Needs, but errs on the safe side for a custom resource. Nothing tells which of the Secrets, ConfigMaps and
// custom resources in its reach such an object refers to.
func (s *Step) MayNeed(other *Step) bool {
	isReferable := other.Is(Secrets, ConfigMaps) || (other.IsCustom() && other.Resource() != s.Resource())
	isPossible := s.IsCustom() && !s.IsDeployer() && s.Action != Prune && isReferable && s.isInReachOf(other.KeyHistory)
	return isPossible || s.Needs(other)
}

// Prerequisites returns the creations without which a step is never written, not even with --partial. A StatefulSet
// would make a PVC with an empty disk at once, and a deployer would also make a new password.
func (s *Step) Prerequisites() (all []*Step) {
	isNewDeployer := s.IsDeployer() && s.Action == Create
	for _, l := range s.links {
		isClaim := s.Is(StatefulSets) && l.Is(PVCs)
		if l.Action == Create && (isClaim || (isNewDeployer && !l.isOptional)) {
			all = append(all, l.Step)
		}
	}
	return all
}

// HoldBackWithoutPrerequisites ends an open step if one of its prerequisites can't be done, and says whether it did.
func (s *Step) HoldBackWithoutPrerequisites() bool {
	hasReplacement := s.Action == Create && !s.Last().Deleted
	if !s.IsOpen() || hasReplacement {
		return false
	}
	for _, other := range s.Prerequisites() {
		if other.Result == Failed || (other.Result == LeftOut && other.Unmet) {
			s.holdBack(fmt.Sprintf("%s can't be restored, and without it, the application would get an empty disk or a new password. "+
				"To accept that, exclude that object", other.Name()))
			return true
		}
	}
	return false
}

// guardPrerequisites holds back the steps whose prerequisites can't be done, and the StatefulSets whose PVCs have been
// replaced although the old disks may still exist.
func (p *planner) guardPrerequisites() {
	for _, s := range p.subjects() {
		step := p.steps[s.ID()]
		if !s.Is(StatefulSets) || !step.takesEffect() || step.Action != Create || p.existing.byID[s.ID()] != nil {
			continue
		}
		for _, n := range p.edgesAt(s.KeyHistory, step.Base).needs {
			h, had := p.had(s, n)
			if n.Resource == PVCs && had != nil && p.hasAbandonedDisk(h, had) {
				step.holdBack(fmt.Sprintf("%s has been replaced, so the StatefulSet would start on another disk. "+
					"To accept that, exclude that PVC", h.Name()))
			}
		}
	}
	for _, s := range p.plan.Steps { // the creations are in their order
		s.HoldBackWithoutPrerequisites()
	}
}

// hasAbandonedDisk says whether a PVC is bound to another PV than one of its versions was, and that PV may still exist.
func (p *planner) hasAbandonedDisk(h *KeyHistory, had *Version) bool {
	now := p.existing.byID[h.ID()]
	if now == nil || p.Excludes(h) {
		return false
	}
	was := p.volumeOf(h, had)
	is := p.volumeOf(now, now.Last())
	return was != "" && is != "" && was != is && p.mayHaveVolume(was)
}

// WithDependents adds the objects whose steps require one of some objects. A printed command that skips an object must
// skip those, too, or it would start a workload without its disk or its Secret.
func (p *Plan) WithDependents(skipped []*KeyHistory) []*KeyHistory {
	all := slices.Clone(skipped)
	for i := 0; i < len(all); i++ {
		for _, s := range p.Steps {
			requires := slices.ContainsFunc(s.links, func(l link) bool { return !l.isOptional && l.KeyHistory == all[i] })
			if requires && !slices.Contains(all, s.KeyHistory) {
				all = append(all, s.KeyHistory)
			}
		}
	}
	return all
}

// WithStatefulSets is WithDependents for whole types, of which the plan knows no objects.
func WithStatefulSets(skipped []Target) []Target {
	if slices.Contains(skipped, Target{Resource: PVCs}) {
		return append(slices.Clone(skipped), Target{Resource: StatefulSets})
	}
	return skipped
}

// guardNeeded keeps the new objects that a workload still needs after the plan, as one that the user has excluded does.
func (p *planner) guardNeeded() {
	isPrune := func(s *Step) bool { return s != nil && s.IsOpen() && s.Action == Prune }
	if !slices.ContainsFunc(p.plan.Steps, isPrune) {
		return
	}
	for _, h := range p.existing.all {
		counts := h.isWorkload() || (p.Chosen != nil && h.Is(roleBindings, clusterRoleBindings))
		if !counts || h.isMadeByWorkload(h.Last()) || p.goesWithPruned(h) {
			continue
		}
		e := p.edgesAfter(h, p.steps[h.ID()])
		if e == nil {
			continue
		}
		for _, n := range e.needs {
			if s := p.steps[n.ID]; isPrune(s) && !n.isOptional && !p.names(s.KeyHistory) {
				s.leaveOut(skip{reason: "it was created after the point in time, but " + h.Name() + " still needs it"})
			}
		}
	}
}

// goesWithPruned says whether the plan deletes the namespace, the CRD or an owner of an object.
func (p *planner) goesWithPruned(h *KeyHistory) bool {
	return slices.ContainsFunc(p.existing.ancestors(h), func(uid types.UID) bool {
		ancestor := p.existing.byUID[uid]
		if ancestor == nil {
			return false
		}
		s := p.steps[ancestor.ID()]
		return s.takesEffect() && s.Action == Prune
	})
}

// BreaksWorkload says whether the plan has a workload that needs an object whose step can't be done. The workload would
// start with the wrong content, or give up its running Pods. A new workload that only misses an object waits for it.
func (p *Plan) BreaksWorkload() bool {
	troubles := slices.DeleteFunc(slices.Clone(p.Steps), func(s *Step) bool { return !s.Trouble || s.Pending != nil })
	return len(troubles) > 0 && slices.ContainsFunc(p.Open(), func(s *Step) bool {
		return s.mayStartPods() && slices.ContainsFunc(troubles, func(other *Step) bool {
			onlyWaits := s.Action == Create && other.Action != Revert
			return !onlyWaits && s.MayNeed(other)
		})
	})
}
