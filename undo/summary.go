// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// This file says in one line what an incident has done.

// lead returns the write that tells what the incident is. Helm deletes its oldest record before it adds a new one.
func (i *Incident) lead() placement {
	first := i.writes[slices.IndexFunc(i.writes, func(p placement) bool { return !p.isRoutine || (p.record != nil && p.IsEarlier) })]
	next := slices.IndexFunc(i.writes, func(p placement) bool { return p.record != nil && p.effect == creates })
	if first.record != nil && first.deletes() && next >= 0 {
		return i.writes[next]
	}
	return first
}

// By returns who has begun the incident, as people call the tool. It is empty if Kubernetes has recorded nobody.
func (i *Incident) By() string {
	first := i.lead()
	deployer := cmp.Or(deployerOfManager(first.manager), first.by.Resource)
	if i.IsCommit() {
		deployer = i.writes[0].Resource
	}
	switch {
	case i.undo != "", strings.HasPrefix(first.manager, "keelsonctl"):
		return "keelsonctl"
	case deployer == Applications:
		return "Argo CD"
	case deployer != "":
		return "Flux"
	case isHelm(first.manager):
		return "helm"
	case strings.HasPrefix(first.manager, "kubectl"):
		return "kubectl"
	}
	return first.manager
}

// touched is an object with the writes of one incident.
type touched struct {
	ID
	writes []placement
}

// outcome returns what the writes have done to the object in the end.
func (t *touched) outcome() string {
	first := t.writes[0]
	last := t.writes[len(t.writes)-1]
	switch {
	case last.deletes():
		return "deleted"
	case first.effect == creates:
		return "created"
	case slices.ContainsFunc(t.writes, placement.deletes):
		return "replaced"
	}
	return "changed"
}

// objects returns what the incident has written, apart from Helm's records and from what controllers make again.
func (i *Incident) objects() (all []*touched) {
	byID := map[ID]*touched{}
	for _, p := range i.writes {
		if p.isRoutine || p.record != nil {
			continue
		}
		if byID[p.ID] == nil {
			byID[p.ID] = &touched{ID: p.ID}
			all = append(all, byID[p.ID])
		}
		byID[p.ID].writes = append(byID[p.ID].writes, p)
	}
	return all
}

// Objects counts what the incident has written, apart from Helm's records and from what controllers make again.
func (i *Incident) Objects() int { return len(i.objects()) }

// Summary says what the incident has done.
func (i *Incident) Summary() string {
	objects := i.objects()
	first := i.lead()
	undone, _, _ := strings.Cut(i.undo, "@")
	switch {
	case i.undo != "":
		return "undid " + strings.Replace(undone, "+", " and ", 1) + strings.Repeat(" more", strings.Count(undone, "+")) + ": " + counts(objects)
	case i.IsCommit():
		return "applied " + shortRevision(i.commit.revision) + ": " + counts(objects)
	case first.record != nil:
		return summaryOfRelease(first, objects)
	case len(objects) == 1 && objects[0].outcome() == "changed":
		return objects[0].String() + summaryOfFields(objects[0].writes)
	}
	outcome := objects[0].outcome()
	if slices.ContainsFunc(objects, func(t *touched) bool { return t.outcome() != outcome }) {
		return summaryOfNames(objects) + ": " + counts(objects)
	}
	return outcome + " " + summaryOfNames(objects)
}

// String returns an object as an argument names it.
func (t *touched) String() string { return t.Resource + "/" + t.Name }

func summaryOfRelease(first placement, objects []*touched) string {
	verb := map[string]string{
		"pending-install": "installed", "pending-upgrade": "upgraded", "pending-rollback": "rolled back", "uninstalling": "uninstalled",
	}[first.record.status]
	release := first.record.release.Name
	switch {
	case verb == "installed", verb == "uninstalled":
		return fmt.Sprintf("%s the release %s: %s", verb, release, countOf(len(objects), "object"))
	case first.deletes() && len(objects) == 0:
		return "deleted records of the release " + release
	}
	return fmt.Sprintf("%s the release %s: %s", cmp.Or(verb, "changed"), release, counts(objects))
}

// counts returns a text such as "2 changed, 1 deleted".
func counts(objects []*touched) string {
	numbers := map[string]int{}
	for _, t := range objects {
		numbers[t.outcome()]++
	}
	var parts []string
	for _, outcome := range []string{"changed", "replaced", "deleted", "created"} {
		if numbers[outcome] > 0 {
			parts = append(parts, fmt.Sprint(numbers[outcome], " ", outcome))
		}
	}
	return cmp.Or(strings.Join(parts, ", "), "only Helm's records")
}

func countOf(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// summaryOfNames names the object that people know the others by, and counts the others. PVCs get a count of their own.
func summaryOfNames(objects []*touched) string {
	rank := func(t *touched) int {
		h := t.absent()
		switch {
		case !t.writes[0].isOwn():
			return 3
		case h.Is(Namespaces, CRDs) || h.IsDeployer():
			return 0
		case h.mayStartPods():
			return 1
		}
		return 2
	}
	lead := slices.MinFunc(objects, func(a, b *touched) int { return cmp.Compare(rank(a), rank(b)) })
	others := slices.DeleteFunc(slices.Clone(objects), func(t *touched) bool { return t == lead })
	claims := len(slices.DeleteFunc(slices.Clone(others), func(t *touched) bool { return t.Resource != PVCs }))
	switch {
	case len(others) == 0:
		return lead.String()
	case claims == len(others) && lead.Resource != PVCs:
		return lead.String() + " and " + countOf(claims, "PVC")
	case len(others) == 1:
		return lead.String() + " and " + others[0].String()
	case claims > 0:
		return fmt.Sprintf("%s and %d more objects, including %s", lead, len(others), countOf(claims, "PVC"))
	}
	return fmt.Sprintf("%s and %d more objects", lead, len(others))
}

// summaryOfFields returns what follows the name of a changed object.
func summaryOfFields(writes []placement) string {
	var names []string
	for _, p := range writes {
		names = append(names, p.fields...)
	}
	slices.Sort(names)
	names = slices.Compact(names)
	from := writes[0].from
	to := writes[len(writes)-1].to
	switch {
	case len(names) == 0:
		return ": changed"
	case len(names) == 1 && from != "" && to != "":
		return fmt.Sprintf(": %s %s -> %s", names[0][strings.LastIndex(names[0], ".")+1:], from, to)
	case len(names) > 2:
		return fmt.Sprintf(": changed %s and %d more fields", names[0], len(names)-1)
	}
	return ": changed " + strings.Join(names, " and ")
}
