// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/undo/fields"
)

// This file has what is particular to the plan for incidents. That plan is a revert with a prune, in which each object
// has a period of its own, from just before the first chosen write of that object to the last one. It differs in this:
//
//   - Only the fields that the chosen writes have changed go back (with manager.go).
//   - The user has seen what the incident has written, so such an object is not left to its program.
//   - A new custom resource or Secret stays, and so does a new object that others have changed.
//   - The records of a Helm release stay if the release has had a later operation.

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

// standsBy says whether nothing has happened to a subject that bears on one of its needs. An incident that has changed
// the replicas of a workload does not answer for the Secret that somebody has replaced a day later.
func (p *planner) standsBy(s subject, n need) bool {
	isUnaffected := p.Chosen != nil && s.deletion == nil && p.edgesAt(s.KeyHistory, s.Last()).has(n.ID)
	return s.isBystander || isUnaffected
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

// whyKept says why an object stays that the incidents have created, although revert would prune it.
func (p *planner) whyKept(c *change) skip {
	isRecord := releaseOfRecord(c.ID()).Name != ""
	advice := ". To delete it, pass --include " + c.Name()
	switch {
	case p.Chosen == nil, p.wants(c.KeyHistory), isRecord:
	case c.IsDeployer():
		return skip{reason: "the incident has created it, but it is a custom resource. To delete it and what it has deployed, pass --include " + c.Name(), isKept: true}
	case c.IsCustom():
		return skip{reason: "the incident has created it, but a custom resource may stand for data outside the cluster" + advice, isKept: true}
	case c.Is(Secrets):
		return skip{reason: "the incident has created it, but a Secret may hold the only copy of a key" + advice, isKept: true}
	case c.later != "" && !p.Force:
		return skip{reason: "the incident has created it, but " + c.later + " changed later" + advice, isKept: true}
	}
	return skip{}
}

// keepWithDeployers keeps what a new deployer that stays has deployed, including the records of its release.
func (p *planner) keepWithDeployers() {
	for _, deployer := range p.plan.Steps {
		if !deployer.IsKept || !deployer.IsDeployer() {
			continue
		}
		names := p.namesOfDeployer(deployer.KeyHistory, deployer.Last())
		for _, s := range p.plan.Steps {
			isDeployed := slices.ContainsFunc(s.Last().Deployers(), func(id ID) bool { return slices.Contains(names, id) })
			if s.Action == Prune && isDeployed && (s.IsOpen() || s.IsKept) && !s.IsDeployer() && !p.wants(s.KeyHistory) {
				s.leaveOut(skip{reason: "it stays with " + deployer.Name()})
			}
		}
	}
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

// nameOfEnd returns what a message calls the end of the period.
func (p *planner) nameOfEnd() string {
	if p.Chosen != nil {
		return "the incident"
	}
	return "--until"
}
