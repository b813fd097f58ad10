// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"
)

// # Incidents
//
// An incident is one action of a person or a deployment tool, with what has followed from it. FindIncidents goes
// through the writes once, from the oldest. The first of these rules that fits places a write:
//
//  1. A write of an undo belongs to that undo.
//  2. A deletion belongs to the deletion that has caused it: that of the object itself, or of its owner, its claim,
//     its namespace or its CRD.
//  3. While a record of Helm is pending, the writes and deletions of its release belong to that record.
//  4. A deployer works for the incident that has last changed it, or for the newest revision of its source.
//  5. A routine write belongs to no incident.
//  6. Any other write joins the newest incident of its namespace that has a write within five seconds, by the same
//     manager or to the same object. If there is none, the write begins an incident.
//
// Only the last rule looks at the time. Incidents are never merged, so a later write can't move an earlier one.

// finder is the state of FindIncidents.
type finder struct {
	since     int64
	incidents []*Incident
	// undos are by their names. announced has the objects that an undo is about to write.
	undos     map[string]*Incident
	announced map[types.UID]recentWrite
	// deleted has the incident of each deletion, which is nil for a routine one. pending has the deletions that have
	// not ended, and emptied the namespaces and CRDs among them.
	deleted, pending map[types.UID]*Incident
	emptied          map[ID]*Incident
	// operations has the newest operation of each release.
	operations map[ID]*operation
	// work has the incident for which each deployer works, and commits that of each source's newest revision.
	work      map[ID]*Incident
	deployers map[ID]*deployerState
	commits   map[string]*Incident
	// earlierCommits has the revisions that were attempted before the period.
	earlierCommits map[commit]placement
	// recent has the newest write of each kind that another write can join.
	recent map[fit]recentWrite
}

// operation is one of Helm's.
type operation struct {
	*Incident
	record, manager      string
	isPending, hasFailed bool
}

// FindIncidents returns the incidents among the writes after a revision, from the oldest. It sorts the writes.
func FindIncidents(writes []*Write, since int64) []*Incident {
	slices.SortStableFunc(writes, func(a, b *Write) int { return cmp.Compare(a.Revision, b.Revision) })
	f := &finder{
		undos: map[string]*Incident{}, deleted: map[types.UID]*Incident{}, pending: map[types.UID]*Incident{}, emptied: map[ID]*Incident{},
		operations: map[ID]*operation{}, work: map[ID]*Incident{}, deployers: map[ID]*deployerState{}, commits: map[string]*Incident{},
		recent: map[fit]recentWrite{}, earlierCommits: map[commit]placement{},
		announced: map[types.UID]recentWrite{}, since: since,
	}
	timed := withTimes(writes)
	isAutoscaled := autoscaledAmong(timed)
	for _, w := range timed {
		if w.Resource != "" && !isAutoscaled[w.Write] {
			f.add(w)
		}
	}
	f.noteUnfinished()
	found := slices.DeleteFunc(f.incidents, func(i *Incident) bool { return !i.isWorthARow() })
	slices.SortStableFunc(found, func(a, b *Incident) int { return cmp.Compare(a.ID(), b.ID()) })
	return found
}

func (f *finder) add(w timedWrite) {
	p := f.place(w)
	if p.incident != nil {
		if len(p.incident.writes) == 0 {
			f.incidents = append(f.incidents, p.incident)
		}
		p.incident.add(p)
		f.noteRecent(p)
	}
	if w.deletes() {
		f.trackDeletion(p)
	}
	if w.record != nil {
		f.trackRecord(p)
	}
	if isDeployer(w.ID) {
		f.trackDeployer(p)
	}
}

// placement is a write with its place.
type placement struct {
	timedWrite
	incident *Incident // nil for a routine write
	// isConsequence says that Kubernetes has made the write because of an earlier one. isReaction says that a
	// program has.
	isConsequence, isReaction bool
	// by is the deployer that has made the write, if one has.
	by ID
}

// place applies the rules.
func (f *finder) place(w timedWrite) placement {
	p := placement{timedWrite: w}
	if w.IsEarlier {
		p.incident = f.underWay(w.Write)
		return p
	}
	if p.incident = f.undoOf(w); p.incident != nil {
		return p
	}
	if p.incident, p.isConsequence = f.causeOf(w.Write); p.isConsequence {
		return p
	}
	if op := f.operationOf(w.Write); op != nil {
		p.incident = op.Incident
		p.by = w.deployerOf(deployerOfManager(op.manager))
		return p
	}
	if p.incident, p.by = f.workOf(w.Write); p.incident != nil || w.isRoutine {
		return p
	}
	p.by = w.deployerOf(deployerOfManager(w.manager))
	p.incident, p.isReaction = f.neighbourOf(w)
	if f.followsOperation(w.Write, p.incident) {
		p.incident = &Incident{}
	}
	return p
}

// underWay returns an incident for what had begun before the period, or nil.
func (f *finder) underWay(w *Write) *Incident {
	isHelmBusy := w.record != nil && isInOperation(w.record.status)
	isDeployerBusy := w.deployer != nil && w.deployer.isRunning
	if (w.deletes() && !w.isRoutine) || isHelmBusy || isDeployerBusy {
		return &Incident{}
	}
	return nil
}

// undoOf is the first rule. It includes the write that an undo has announced: see Announcer.
func (f *finder) undoOf(w timedWrite) *Incident {
	name := undoOf(w.manager)
	if announced, has := f.announced[w.uid]; has && name == "" && w.effect != changesNothing {
		delete(f.announced, w.uid)
		if w.earliest.Sub(announced.at) <= Nearby {
			return announced.Incident
		}
	}
	if name == "" {
		return nil
	}
	if f.undos[name] == nil {
		f.undos[name] = &Incident{undo: name, since: f.since}
	}
	return f.undos[name]
}

// causeOf is the second rule. The incident is nil if the cause is a routine deletion.
func (f *finder) causeOf(w *Write) (incident *Incident, isCaused bool) {
	if w.effect == continuesDeletion {
		return f.deleted[w.uid], true
	}
	if w.effect != beginsDeletion {
		return nil, false
	}
	for _, uid := range w.causes {
		if cause, isDeleted := f.deleted[uid]; isDeleted && uid != "" {
			incident = cmp.Or(incident, cause)
			isCaused = true
		}
	}
	incident = cmp.Or(incident, f.emptied[ID{Resource: Namespaces, Name: w.Namespace}], f.emptied[ID{Resource: CRDs, Name: w.Resource}])
	return incident, isCaused || incident != nil
}

// operationOf is the third rule.
func (f *finder) operationOf(w *Write) *operation {
	if w.record != nil {
		return f.operationOfRecord(w)
	}
	op := f.operations[f.releaseOf(w)]
	if w.isHook && op == nil { // which has no mark of its release
		op = f.pendingIn(w.Namespace)
	}
	if op == nil || !op.isPending {
		return nil
	}
	if w.deletes() || strings.EqualFold(w.manager, op.manager) || isHelm(w.manager) {
		return op
	}
	return nil
}

func isHelm(manager string) bool { return strings.HasPrefix(strings.ToLower(manager), "helm") }

// operationOfRecord also covers the writes with which Helm ends an operation, because it may write two records then.
func (f *finder) operationOfRecord(w *Write) *operation {
	op := f.operations[w.record.release]
	isEnd := slices.Contains([]string{"deployed", "superseded", "failed"}, w.record.status) && isHelm(w.manager)
	isNext := w.effect == creates || (op != nil && isInOperation(w.record.status) && w.Name != op.record)
	if op == nil || isNext || (!op.isPending && !isEnd) {
		return nil
	}
	return op
}

// followsOperation says whether a write begins the next operation of a release whose last one is in an incident. Two
// runs of Helm are two actions however quickly they follow each other, but Helm itself rolls back after a failure.
func (f *finder) followsOperation(w *Write, incident *Incident) bool {
	if w.record == nil || !isInOperation(w.record.status) {
		return false
	}
	last := f.operations[w.record.release]
	return last != nil && last.Incident == incident && !last.hasFailed
}

// releaseOf returns the release of an object, in the namespace of its records. Flux keeps those beside the HelmRelease.
func (f *finder) releaseOf(w *Write) ID {
	m := w.marks.Value()
	if state := f.deployers[m.helmRelease]; state != nil {
		return state.release
	}
	m.release.Namespace = cmp.Or(m.helmRelease.Namespace, m.release.Namespace)
	return m.release
}

// pendingIn returns the newest pending operation in a namespace, or nil.
func (f *finder) pendingIn(namespace string) (newest *operation) {
	for release, op := range f.operations {
		isNewer := newest == nil || op.writes[0].Revision > newest.writes[0].Revision
		if op.isPending && release.Namespace == namespace && isNewer {
			newest = op
		}
	}
	return newest
}

// deployerOf returns the deployer of some resource that has marked the object of a write. It is zero if there is none.
func (w *Write) deployerOf(resource string) ID {
	for _, id := range w.marks.Value().list() {
		if id.Resource == resource {
			return id
		}
	}
	return ID{}
}

// workOf is the fourth rule. A HelmRelease works through its records.
func (f *finder) workOf(w *Write) (*Incident, ID) {
	if w.record != nil && (w.deletes() || isHelm(w.manager)) {
		for id, incident := range f.work {
			if f.deployers[id].release == w.record.release {
				return incident, id
			}
		}
	}
	for _, id := range w.marks.Value().list() {
		isOwnWrite := w.deletes() || deployerOfManager(w.manager) == id.Resource
		if f.work[id] != nil && f.deployers[id].isRunning && isOwnWrite {
			return f.work[id], id
		}
	}
	return nil, ID{}
}

func (f *finder) trackDeletion(p placement) {
	f.deleted[p.uid] = p.incident
	isContainer := p.Resource == Namespaces || p.Resource == CRDs
	if p.isRemoval {
		delete(f.pending, p.uid)
		delete(f.emptied, p.ID)
	} else if p.incident != nil {
		f.pending[p.uid] = p.incident
		if isContainer {
			f.emptied[p.ID] = p.incident
		}
	}
}

func (f *finder) trackRecord(p placement) {
	op := f.operations[p.record.release]
	switch {
	case p.incident != nil && (isInOperation(p.record.status) || p.effect == creates):
		f.operations[p.record.release] = &operation{Incident: p.incident, record: p.Name, manager: p.manager, isPending: isInOperation(p.record.status)}
	case op != nil && op.record == p.Name:
		op.isPending = false
		op.hasFailed = p.record.status == "failed"
	}
}

// namesOf returns the marks that stand for a deployer. See applicationOf.
func namesOf(id ID) []ID {
	if id.Resource == Applications {
		return []ID{id, {Applications, "", id.Name}}
	}
	return []ID{id}
}

func (f *finder) trackDeployer(p placement) {
	state := p.deployer
	incident := f.work[p.ID]
	switch {
	case state == nil:
		incident = nil
	case p.incident != nil && (!p.isRoutine || p.IsEarlier):
		incident = p.incident
	case state.isNew:
		incident = f.incidentOfCommit(p)
	case state.isDone:
		incident = nil
	case incident == nil && p.Resource == Applications && state.isRunning: // a sync of the same revision
		incident = f.begin(p, &Incident{commit: state.commit})
	}
	if p.IsEarlier && state != nil {
		f.earlierCommits[state.commit] = p
	}
	for _, name := range namesOf(p.ID) {
		f.deployers[name] = state
		f.work[name] = incident
		if incident == nil {
			delete(f.work, name)
		}
	}
}

// incidentOfCommit returns the incident of a new revision, which another deployer may have attempted already.
func (f *finder) incidentOfCommit(p placement) *Incident {
	c := p.deployer.commit
	known := f.commits[c.source]
	if known == nil || known.commit != c {
		f.commits[c.source] = &Incident{commit: c}
	}
	if earlier, has := f.earlierCommits[c]; has && known == nil {
		f.begin(earlier, f.commits[c.source])
	}
	return f.begin(p, f.commits[c.source])
}

// begin adds the write with which a deployer begins to work for an incident.
func (f *finder) begin(p placement, incident *Incident) *Incident {
	if len(incident.writes) == 0 {
		f.incidents = append(f.incidents, incident)
	}
	incident.add(p)
	return incident
}

// noteUnfinished marks the incidents that may get further writes after any time.
func (f *finder) noteUnfinished() {
	for _, incident := range f.pending {
		incident.IsGoingOn = true
	}
	for _, op := range f.operations {
		op.IsGoingOn = op.IsGoingOn || op.isPending
	}
	for id, incident := range f.work {
		incident.IsGoingOn = incident.IsGoingOn || f.deployers[id].isRunning
		incident.mayResume = true
	}
	for _, state := range f.deployers {
		if state == nil {
			continue
		}
		if newest := f.commits[state.commit.source]; newest != nil && newest.commit != state.commit {
			newest.mayResume = true // this deployer has yet to attempt that revision
		}
	}
}
