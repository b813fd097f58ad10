// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"keelson.io/keelson/undo/fields"
)

// This file has what is particular to the plan for incidents. That plan is a revert with a prune, in which each object
// has a period of its own, from just before the first chosen write of that object to the last one. It differs in this:
//
//   - Only the fields that the chosen writes have changed go back (later.go).
//   - The user has seen what the incident has written, so such an object is not left to its program.
//   - A new custom resource or Secret stays, and so does a new object that others have changed (kept.go).
//   - The records of a Helm release stay if the release has had a later operation (later.go).

// Chosen are the incidents that a plan undoes.
type Chosen struct {
	// IDs are as the user has passed them.
	IDs []int64
	// Since is the revision before the first write, and Until that of the last one.
	Since, Until int64

	objects    map[ID]*chosenObject
	revisions  map[int64]bool
	namespaces map[string]bool
}

// chosenObject is an object that the incidents have written.
type chosenObject struct {
	first, last int64
	// isOwn says that a person or a tool has written it, and counts that the write was no routine one.
	isOwn, counts bool
	// by has the deployers that have written it.
	by []ID
}

// Choose returns the writes of some incidents, which are not cut.
func Choose(ids []int64, incidents []*Incident) *Chosen {
	c := &Chosen{
		IDs: ids, Since: math.MaxInt64,
		objects: map[ID]*chosenObject{}, revisions: map[int64]bool{}, namespaces: map[string]bool{},
	}
	for _, i := range incidents {
		for _, p := range i.writes {
			if !p.IsEarlier {
				c.add(p)
			}
		}
	}
	return c
}

func (c *Chosen) add(p placement) {
	c.Since = min(c.Since, p.Revision-1)
	c.Until = max(c.Until, p.Revision)
	if p.isRoutine && !p.deletes() && p.record == nil { // such as the status with which a deployer begins
		return
	}
	c.revisions[p.Revision] = true
	c.namespaces[p.Namespace] = true
	o := cmp.Or(c.objects[p.ID], &chosenObject{first: p.Revision})
	c.objects[p.ID] = o
	o.first = min(o.first, p.Revision)
	o.last = max(o.last, p.Revision)
	o.isOwn = o.isOwn || p.isOwn()
	o.counts = o.counts || !p.isRoutine
	if p.by.Name != "" && !p.isRoutine && !slices.Contains(o.by, p.by) {
		o.by = append(o.by, p.by)
	}
}

// Objects returns those that the incidents have written, in order.
func (c *Chosen) Objects() []ID { return slices.SortedFunc(maps.Keys(c.objects), compareIDs) }

func compareIDs(a, b ID) int {
	return cmp.Or(cmp.Compare(a.Resource, b.Resource), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
}

// Outside names the objects that the incidents have written outside of a plan's namespace, and that the plan lacks.
func (p *Plan) Outside() (names []string) {
	scope := &p.planner.Scope
	for _, id := range scope.Chosen.Objects() {
		h := id.absent()
		isConsequence := id.Resource == PVs && !scope.Chosen.objects[id].isOwn
		if scope.Chosen.objects[id].counts && !scope.covers(h) && p.planner.steps[id] == nil && !isConsequence && !scope.Excludes(h) {
			names = append(names, h.Where())
		}
	}
	return names
}

// Excluded names the objects that the incidents have written, and that --exclude takes out.
func (p *Plan) Excluded() (names []string) {
	scope := &p.planner.Scope
	for _, id := range scope.Chosen.Objects() {
		if h := id.absent(); scope.Chosen.objects[id].counts && scope.Excludes(h) {
			names = append(names, h.Where())
		}
	}
	return names
}

// setPeriods gives each object of the incidents its own period.
func (p *planner) setPeriods() {
	if p.Chosen == nil {
		return
	}
	for _, h := range p.histories {
		if o := p.Chosen.objects[h.ID()]; o != nil {
			h.Then = o.first - 1
			h.Until = o.last
		}
	}
}

// undoes says whether a version, which may be nil, is that of a chosen write.
func (s *Scope) undoes(v *Version) bool {
	return s.Chosen != nil && v != nil && s.Chosen.revisions[v.Revision]
}

// isChosen says whether a deletion is a part of the incidents. A finalizer may have delayed it beyond the search.
func (p *planner) isChosen(d *deletion) bool {
	isStarted := func(d *deletion) bool { return p.undoes(d.start()) || p.undoes(d.end) }
	return isStarted(d) || (d.isCascaded() && d.hasCause(isStarted))
}

// hasChosen says whether the incidents have written an object directly, and not as the consequence of another write.
func (s *Scope) hasChosen(h *KeyHistory) bool {
	if s.Chosen == nil {
		return false
	}
	o := s.Chosen.objects[h.ID()]
	return o != nil && o.isOwn && s.covers(h)
}

// hasChosenOnlyAccess says whether the incidents consist of changes to access, so that choosing them is a consent.
func (p *planner) hasChosenOnlyAccess() bool {
	if p.Chosen == nil {
		return false
	}
	for id, o := range p.Chosen.objects {
		if o.isOwn && !strings.HasSuffix(id.Resource, "."+RBACGroup) {
			return false
		}
	}
	return true
}

// standsBy says whether nothing has happened to a subject that bears on one of its needs. An incident that has changed
// the replicas of a workload does not answer for the Secret that somebody has replaced a day later.
func (p *planner) standsBy(s subject, n need) bool {
	isUnaffected := p.Chosen != nil && s.deletion == nil && p.edgesAt(s.KeyHistory, s.Last()).has(n.ID)
	return s.isBystander || isUnaffected
}

// askAboutHelm stops the plan if Helm has not ended an operation of the incidents. If Helm still runs, it would go on
// after the undo. Only the user can tell that from a Helm that was killed. Flux is paused instead.
func (p *planner) askAboutHelm() {
	for _, s := range p.plan.Open() {
		isPending := p.undoes(s.Last()) && isInOperation(p.recordLabels(s.KeyHistory, s.Last())["status"])
		if !isPending || p.AssumesStopped {
			continue
		}
		now, err := s.Now()
		isFluxes := func(e fields.Entry) bool { return deployerOfManager(e.Manager) != "" }
		if err == nil && !slices.ContainsFunc(fields.Entries(now), isFluxes) {
			s.Question = AboutHelm
			s.Note("Helm has not ended this operation, and may still be running")
		}
	}
}

// judgeChosen fails an undo that leaves all that the incidents have done.
func (p *planner) judgeChosen() {
	if p.Chosen == nil {
		return
	}
	var left []*Step
	for id, o := range p.Chosen.objects {
		s := p.steps[id]
		if h := id.absent(); !o.isOwn || !p.covers(h) || p.Excludes(h) {
			continue
		}
		if s == nil || s.Result != LeftOut || s.isIdle {
			return
		}
		left = append(left, s)
	}
	for _, s := range left {
		s.Group = ""
		s.Unmet = true
	}
}
