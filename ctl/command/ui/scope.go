// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"maps"
	"slices"
	"strings"

	"keelson.io/keelson/undo"
	"keelson.io/keelson/undo/nature"
)

const (
	secrets    = undo.Secrets
	namespaces = undo.Namespaces
	pvcs       = undo.PVCs
	crds       = undo.CRDs

	// People should read a line before they run it, so it has only a few objects or types.
	maxObjects = 12
	maxTypes   = 5
)

// scope is what a command takes: some objects, or some types, or else everything. The planner says what it covers.
type scope struct {
	undo.Scope
	clusterOnly bool // none of the objects or types is in a namespace
}

func scopeOf(w *write) scope {
	return scope{undo.Scope{Targets: []undo.Target{w.target()}, Namespace: w.Namespace}, w.Namespace == ""}
}

// isEverything says whether a scope is the whole cluster.
func (s scope) isEverything() bool { return s.IsWide() && s.Namespace == "" }

// namesObjects says whether the targets are objects, and not types.
func (s scope) namesObjects() bool { return !s.IsWide() && s.Targets[0].Name != "" }

// arguments returns what a command names.
func (s scope) arguments() []string {
	var whole, names []string
	isOneType := true
	for _, t := range s.Targets {
		whole = append(whole, t.String())
		names = append(names, t.Name)
		isOneType = isOneType && t.Resource == s.Targets[0].Resource
	}
	switch {
	case len(whole) < 2:
		return whole
	case !s.namesObjects():
		return []string{strings.Join(whole, ",")}
	case isOneType: // the type can be longer than the names
		return append([]string{s.Targets[0].Resource}, names...)
	}
	return whole
}

// where returns the flag for the namespace.
func (s scope) where() []string {
	switch {
	case s.Namespace != "":
		return option("-n", s.Namespace)
	case s.clusterOnly:
		return nil
	}
	return []string{"-A"}
}

// exclusions returns the flags for what a command leaves out.
func (s scope) exclusions() (flags []string) {
	for _, t := range s.Exclude {
		flags = append(flags, option("--exclude", t.String())...)
	}
	return flags
}

// String is for a title.
func (s scope) String() string {
	switch {
	case s.namesObjects() && len(s.Targets) == 1:
		return "this object"
	case s.namesObjects():
		return "these objects"
	case len(s.Targets) == 1:
		return "the objects of this type"
	case len(s.Targets) > 1:
		return "the objects of these types"
	case s.Namespace != "":
		return "the objects in " + visible(s.Namespace)
	}
	return "the objects of the whole cluster"
}

// has says whether the object of a write is in the scope.
func (s scope) has(w *write) bool { return s.Has(w.Namespace, w.target()) }

// hasNamespaceOf says whether a command names the namespace of a write's object.
func (s scope) hasNamespaceOf(w *write) bool {
	return !s.IsWide() && s.Has("", undo.Target{Resource: namespaces, Name: w.Namespace})
}

func (s scope) excludes(w *write) bool {
	return slices.Contains(s.Exclude, w.target()) || slices.Contains(s.Exclude, undo.Target{Resource: w.resource})
}

func targetsOf(some []*write) map[undo.Target]bool {
	targets := map[undo.Target]bool{}
	for _, w := range some {
		targets[w.target()] = true
	}
	return targets
}

func typesOf(some []*write) map[undo.Target]bool {
	types := map[undo.Target]bool{}
	for _, w := range some {
		types[undo.Target{Resource: w.resource}] = true
	}
	return types
}

func sorted(targets map[undo.Target]bool) []undo.Target {
	return slices.SortedFunc(maps.Keys(targets), func(a, b undo.Target) int { return strings.Compare(a.String(), b.String()) })
}

// incident is what a command is to undo.
type incident struct {
	all      *writes
	listed   []*write
	wanted   []*write // those of them that the command is to undo
	since    []write  // all writes from the first listed one on, up to the end of the period
	until    int64    // the last revision of the period, or 0 if none is chosen
	filtered bool     // for one resource, which may therefore be named
	isPart   bool     // another command undoes the rest, so this one must stay within its types
}

// wants says whether an undo of a choice is to take a listed write. Records and the objects of controllers lie in each
// period, so they count only if the user has asked for their resource.
func (c *choice) wants(w *write) bool {
	switch {
	case w.StatusOnly, w.isReplaced():
		return false
	case w.ByController && !w.removes() && !w.routine && !c.hasManager():
		return false
	case c.hasManager() && w.Manager != c.manager: // --by undoes no write that may be another's
		return false
	case c.resource != "":
		return true
	}
	isByOthers := c.hasManager() || !w.byKubernetes()
	return w.nature != nature.Derived && !c.spares(w) && !w.finished && isByOthers
}

// spares says whether a wide command for a choice leaves the object of a write alone, because it may be a record.
func (c *choice) spares(w *write) bool {
	planned := undo.Scope{}
	action := undo.Revert
	if c.hasManager() {
		planned.Manager = c.manager
	} else if w.removes() {
		action = undo.Create
	}
	return planned.Spares(action, w.resource, w.nature)
}

// withoutCreated leaves out the writes of objects that were created in the period. They may be the mistake, and
// undelete would bring them back for their names.
func (i incident) withoutCreated(some []*write) []*write {
	isCreated := map[*traits]bool{}
	for _, w := range slices.Backward(i.since) { // the first write counts
		isCreated[w.traits] = w.Operation == "create"
	}
	return slices.DeleteFunc(slices.Clone(some), func(w *write) bool { return isCreated[w.traits] })
}

// narrowest returns the smallest scope that has all wanted writes.
func (i incident) narrowest(verb string) scope {
	wanted := i.wanted
	if verb == undelete {
		wanted = withoutContents(wanted)
	}
	objects := targetsOf(wanted)
	types := typesOf(wanted)
	spaces := map[string]bool{}
	filterNamespaces := map[string]bool{}
	nameable := true
	for _, w := range wanted {
		filterNamespaces[w.filterNamespace] = true
		if w.Namespace != "" {
			spaces[w.Namespace] = true
		}
		nameable = nameable && i.mayName(verb, w)
	}
	s := scope{undo.Scope{Namespace: only(spaces)}, len(spaces) == 0}
	if nameable && len(objects) <= maxObjects && len(spaces) <= 1 {
		s.Targets = sorted(objects)
		return s
	}
	s.Targets = sorted(types)
	wide := scope{Scope: undo.Scope{Namespace: only(filterNamespaces)}}
	few := len(types) <= maxTypes
	switch {
	case i.filtered, i.isPart:
		return s
	case i.hasRecords(verb, s):
		return wide
	case wide.Namespace != "" && types[undo.Target{Resource: namespaces}]:
		return wide // -n does not narrow a resource of the whole cluster
	case few, verb == revert && wide.isEverything(): // a long line is better than a revert of everything
		return s
	}
	return wide
}

// mayName says whether a command may name an object. For a name, the commands also do what they otherwise refuse: they
// run a Job again, risk the disk of a PVC, undo a renewed key, and prune a namespace or a CRD with all its objects.
func (i incident) mayName(verb string, w *write) bool {
	switch {
	case w.finished:
		return false
	case i.filtered, verb == undelete:
		return true
	case w.resource == namespaces, w.resource == crds:
		return w.Operation != "create"
	case w.resource == secrets && !w.deletes():
		return onlyBy(&w.Edit, nature.IsKnownTool)
	}
	return w.resource != pvcs
}

// hasRecords says whether a command would change records, or objects that may be some, because it names their type.
func (i incident) hasRecords(verb string, s scope) bool {
	action := undo.Revert
	if verb == undelete {
		action = undo.Create
	}
	return slices.ContainsFunc(i.since, func(w write) bool { return s.Spares(action, w.resource, w.nature) && s.has(&w) })
}

// secretsOf returns the writes of Secrets whose earlier content a command needs.
func (i incident) secretsOf(verb string, s scope) (needed []*write) {
	for k := range i.since {
		w := &i.since[k]
		if w.resource != secrets || w.Operation == "create" {
			continue
		}
		if verb == undelete && !w.deletes() {
			continue
		}
		// A controller's Secret comes back with its owner.
		withOwner := w.nature == nature.Derived && slices.Contains(i.listed, w)
		isDependent := s.hasNamespaceOf(w) || withOwner
		undeletedAsDependent := verb == undelete && isDependent
		if s.has(w) || undeletedAsDependent {
			needed = append(needed, w)
		}
	}
	return needed
}

// withoutContents leaves out the deletions of objects that come back with their namespace or their CRD.
func withoutContents(deletions []*write) []*write {
	spaces := map[string]bool{}
	types := map[string]bool{}
	for _, w := range deletions {
		switch w.resource {
		case namespaces:
			spaces[w.name] = true
		case crds:
			types[w.name] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(deletions), func(w *write) bool { return spaces[w.Namespace] || types[w.resource] })
}

// only returns the member of a set that has just one, and else nothing.
func only(set map[string]bool) string {
	if len(set) != 1 {
		return ""
	}
	return slices.Collect(maps.Keys(set))[0]
}
