// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// This file has the last rule of incidents.go, which joins the writes that are close in time.

// Gap is how far apart two writes may be, and still count as one action.
const Gap = 5 * time.Second

// fit is what two writes of a namespace have in common: a manager, the manager of two deleted objects, or an object.
type fit struct {
	namespace         string
	manager, deletion string
	object            ID
}

// anyNamespace stands in a fit for all namespaces, and anybody for a deletion that a person may have made.
const anyNamespace, anybody = "*", "*"

type recentWrite struct {
	*Incident
	at time.Time
}

// timedWrite is a write with the earliest and the latest time at which it can have been made.
type timedWrite struct {
	*Write
	earliest, latest time.Time
}

// withTimes gives each write without a time those of its neighbours. An etcd records no time for a deletion.
func withTimes(writes []*Write) []timedWrite {
	timed := make([]timedWrite, len(writes))
	var clock time.Time
	for k, w := range writes {
		clock = cmp.Or(w.Time, clock)
		timed[k] = timedWrite{w, clock, clock}
	}
	for k, w := range slices.Backward(writes) {
		clock = cmp.Or(w.Time, clock)
		timed[k].latest = clock
	}
	return timed
}

// autoscaledAmong finds the writes of autoscalers that have no manager. Kubernetes records none for the scale of a
// workload that was applied without replicas. But the autoscaler reports what it has done a moment later.
func autoscaledAmong(writes []timedWrite) map[*Write]bool {
	found := map[*Write]bool{}
	last := map[Reference]timedWrite{}
	for _, w := range writes {
		if w.manager == "" && slices.Equal(w.fields, []string{specReplicas.String()}) {
			last[Reference{w.kind, w.Namespace, w.Name}] = w
		}
		if w.scales == nil {
			continue
		}
		if scaled, has := last[*w.scales]; has && w.earliest.Sub(scaled.latest) <= Gap {
			found[scaled.Write] = true
		}
	}
	return found
}

// neighbourOf is the last rule. A program that writes all the time must neither swallow a person's write, nor prolong
// a person's incident for ever. So no write joins a program's incident through its object, and a program's reaction is
// no write that others can join.
func (f *finder) neighbourOf(w timedWrite) (incident *Incident, isReaction bool) {
	byManager := f.newestOf(w, w.fitsByManager())
	byObject := f.newestOf(w, []fit{{object: w.subject()}})
	switch isPrograms := w.program() != ""; {
	case byObject == nil || (byManager != nil && (isPrograms || byManager.isNewerThan(byObject))):
		return cmp.Or(byManager, &Incident{}), false
	default:
		return byObject, isPrograms
	}
}

// subject returns the object of a write. All records of a release count as one object.
func (w *Write) subject() ID {
	if w.record != nil {
		return w.record.release
	}
	return w.ID
}

// place returns the namespace in which people look for an object. That of a Namespace is the Namespace itself.
func (id ID) place() string {
	if id.Resource == Namespaces {
		return id.Name
	}
	return id.Namespace
}

// program returns the unknown program that has made a write, or whose object or field the write removes. It is empty
// for all other writes.
func (w *Write) program() string {
	if w.isOfProgram {
		return w.suspects[slices.IndexFunc(w.suspects, isProgram)]
	}
	if isProgram(w.manager) && w.record == nil {
		return w.manager
	}
	return ""
}

// ownFits returns what a later write can have in common with this one, apart from the object.
func (w *Write) ownFits() (all []fit) {
	switch {
	case w.manager != "":
		return []fit{{manager: w.manager}}
	case !w.deletes() && !w.isOfProgram:
		return nil
	case !w.isOfProgram:
		all = append(all, fit{deletion: anybody})
	}
	for _, suspect := range w.suspects {
		if isProgram(suspect) {
			all = append(all, fit{deletion: suspect})
		}
	}
	return all
}

// fitsByManager adds that a deletion, or the removal of a field, may be the work of one of the object's managers, as
// with "kubectl apply --prune".
func (w *Write) fitsByManager() []fit {
	all := w.ownFits()
	for _, suspect := range w.suspects {
		if !isProgram(suspect) || w.isOfProgram {
			all = append(all, fit{manager: suspect})
		}
	}
	return all
}

// newestOf returns the newest incident that a write can join by one of some fits, or nil. An object without a
// namespace fits all namespaces.
func (f *finder) newestOf(w timedWrite, fits []fit) (newest *Incident) {
	namespaces := []string{w.place(), ""}
	if w.place() == "" {
		namespaces = []string{anyNamespace}
	}
	for _, one := range fits {
		for _, one.namespace = range namespaces {
			recent, has := f.recent[one]
			if !has || w.earliest.Sub(recent.at) > Gap {
				continue
			}
			isElsewhere := one.namespace == "" && !slices.Contains([]string{"", w.place()}, recent.namespace)
			if !isElsewhere && (newest == nil || recent.isNewerThan(newest)) {
				newest = recent.Incident
			}
		}
	}
	return newest
}

// noteRecent lets later writes join a write. An undo is joined only by the writes that it has announced.
func (f *finder) noteRecent(p placement) {
	recent := recentWrite{p.incident, p.latest}
	if strings.HasPrefix(p.manager, Announcer) {
		f.announced[p.uid] = recent
	}
	if p.isRoutine || p.isReaction || p.IsEarlier || p.incident.undo != "" {
		return
	}
	fits := p.ownFits()
	if p.program() == "" {
		fits = append(fits, fit{object: p.subject()})
	}
	for _, one := range fits {
		for _, one.namespace = range []string{p.place(), anyNamespace} {
			f.recent[one] = recent
		}
	}
}
