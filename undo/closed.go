// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"keelson.io/keelson/undo/fields"
)

// The history service may keep the past of Secrets from a user who can still read the live ones. Their metadata then
// tell enough: a Secret that is missing or was recreated stops the plan, and one that was only written again is left to
// the verdict. The same holds for the records of a Helm release, which are Secrets, too.

// closedNeed is a Secret or a release that an object needs.
type closedNeed struct {
	ID
	by subject
}

// closedNeeds returns the Secrets that the subjects require, and the releases of the objects that may be written.
func (p *planner) closedNeeds(edgesOf func(subject) []*edges, mayWrite func(*KeyHistory) bool) (all []closedNeed) {
	if !p.SecretsAreClosed || !p.Needs("", Secrets) {
		return nil
	}
	isListed := map[ID]bool{}
	add := func(id ID, by subject) {
		if id.Name != "" && !isListed[id] && !p.Excludes(standIn(id)) {
			isListed[id] = true
			all = append(all, closedNeed{id, by})
		}
	}
	for _, s := range p.subjects() {
		for _, e := range edgesOf(s) {
			for _, n := range e.needs {
				if n.Resource == Secrets && !n.isOptional {
					add(n.ID, s)
				}
			}
		}
	}
	for _, h := range p.histories {
		if mayWrite(h) {
			s := subject{KeyHistory: h, deletion: p.selected[h]}
			add(p.releaseNeededBy(s), s)
		}
	}
	return all
}

// releaseNeededBy returns the release of an object, in the namespace of its records. Flux keeps those beside the
// HelmRelease. The ID has no name if the object had no release.
func (p *planner) releaseNeededBy(s subject) ID {
	old := s.at(s.Then)
	if s.deletion != nil {
		old = s.deletion.lastChoice().known
	}
	if s.Is(HelmReleases) && s.deletion != nil {
		if names := p.namesOfDeployer(s.KeyHistory, old); len(names) > 1 {
			return names[1]
		}
	}
	m := old.marksOrNone()
	m.release.Namespace = cmp.Or(m.helmRelease.Namespace, m.release.Namespace)
	return m.release
}

// standIn returns what a report names for a Secret or a release that does not exist.
func standIn(id ID) *KeyHistory {
	if id.Resource == Releases {
		id = ID{Secrets, id.Namespace, strings.TrimSuffix(RecordPrefix(id.Name), ".v")}
	}
	return id.absent()
}

// liveSecrets returns the metadata of a Secret, or of the records of a release that is installed.
func (p *planner) liveSecrets(id ID) (all []*KeyHistory) {
	if id.Resource == Secrets {
		return slices.DeleteFunc([]*KeyHistory{p.existing.byID[id]}, func(h *KeyHistory) bool { return h == nil })
	}
	for _, h := range p.existing.all {
		if h.Is(Secrets) && h.Last().marksOrNone().release == id && strings.HasPrefix(h.Object.Name, RecordPrefix(id.Name)) {
			all = append(all, h)
		}
	}
	if slices.ContainsFunc(all, func(h *KeyHistory) bool { return h.Last().marked }) {
		return nil
	}
	return all
}

// secondsOf is revisionOf for the time. It is not positive if the time is unknown.
func (p *planner) secondsOf(s subject) int64 {
	if p.usesPoint(s) {
		return p.Point.Seconds
	}
	return s.deletion.start().Seconds
}

// wasRecreated says whether a live Secret is younger than what a subject had. The times have only seconds. Within the
// same second, a Secret that was written later and shows no second write counts as younger.
func (p *planner) wasRecreated(s subject, h *KeyHistory) bool {
	secret, err := p.Load(h, h.Last())
	if err != nil || h.Last().Revision <= p.revisionOf(s) {
		return false
	}
	created := secret.GetCreationTimestamp().Unix()
	entries := secret.GetManagedFields()
	wasEdited := len(entries) > 1 || (len(entries) == 1 && entries[0].Time != nil && entries[0].Time.Unix() > created)
	return created > p.secondsOf(s) || (created == p.secondsOf(s) && !wasEdited)
}

// plannedClosedNeeds is closedNeeds for the steps of the plan.
func (p *planner) plannedClosedNeeds() []closedNeed {
	edgesOf := func(s subject) []*edges {
		step := p.steps[s.ID()]
		if e := p.edgesAfter(s.KeyHistory, step); e != nil && (p.Manager == "" || step.takesEffect()) {
			return []*edges{e}
		}
		return nil
	}
	all := p.closedNeeds(edgesOf, func(h *KeyHistory) bool { return p.steps[h.ID()].takesEffect() })
	return slices.DeleteFunc(all, func(n closedNeed) bool { return !p.hasRead(Secrets, n.Namespace) })
}

// guardClosedSecrets stops the plan if it would have to restore a Secret.
func (p *planner) guardClosedSecrets() {
	for _, n := range p.plannedClosedNeeds() {
		live := p.liveSecrets(n.ID)
		isOld := func(h *KeyHistory) bool { return !p.wasRecreated(n.by, h) }
		if slices.ContainsFunc(live, isOld) {
			continue
		}
		h := standIn(n.ID)
		what := "no longer exists"
		if len(live) > 0 {
			what = "has been recreated"
		}
		s := p.stepFor(h)
		s.Action = Create
		s.NeedAdministrator(fmt.Sprintf("it %s and you may not read its past. %s needs it. To go on without its old content, pass --exclude %s",
			what, n.by.Name(), h.Name()))
	}
}

// judgeClosed is the verdict on the Secrets and releases whose content the user can't compare.
func (v *verdict) judgeClosed() {
	for _, n := range v.plannedClosedNeeds() {
		for _, h := range v.liveSecrets(n.ID) {
			written := h.Last().Revision
			if written <= v.revisionOf(n.by) || v.steps[standIn(n.ID).ID()] != nil || v.Excludes(h) {
				continue
			}
			isInPeriod := v.Point.Until == 0 || written <= v.Point.Until
			if !v.Reverts || v.Manager != "" || !v.covers(h) || !v.passes(h) || !isInPeriod || !v.hasNewDataByTool(n.by, h) {
				v.changed = append(v.changed, h.Where())
				continue
			}
			v.fail(h, fmt.Sprintf("%s needs it, but it has been written since, and you may not read its past. "+
				"Ask an administrator to revert it, or keep it with --exclude %s", n.by.Name(), h.Name()))
		}
	}
}

// hasNewDataByTool says whether a person or a deployment tool that owns data of a Secret has written since.
func (v *verdict) hasNewDataByTool(s subject, h *KeyHistory) bool {
	secret, err := v.Load(h, h.Last())
	if err != nil {
		return true
	}
	times := secret.GetManagedFields()
	for i, e := range fields.Entries(secret) {
		isRecent := times[i].Time == nil || times[i].Time.Unix() >= v.secondsOf(s)
		if isRecent && len(e.Fields["f:data"]) > 0 && v.isTool(h, e) {
			return true
		}
	}
	return false
}
