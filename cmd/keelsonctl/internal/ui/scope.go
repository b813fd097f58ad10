// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"maps"
	"slices"
	"strings"

	"keelson.io/keelson/internal/nature"
)

const (
	secrets     = "secrets"
	namespaces  = "namespaces"
	claims      = "persistentvolumeclaims"
	definitions = "customresourcedefinitions.apiextensions.k8s.io"

	// People should read a line before they run it, so it has only a few objects or types.
	maxObjects = 12
	maxTypes   = 5
)

// scope is what a command takes: some objects, or some types, or else everything.
type scope struct {
	objects, types []string
	namespace      string // empty for all
	clusterOnly    bool   // none of the objects or types is in a namespace
}

func scopeOf(w *write) scope {
	return scope{objects: []string{w.Object}, namespace: w.Namespace, clusterOnly: w.Namespace == ""}
}

// isEverything says whether a scope is the whole cluster.
func (s scope) isEverything() bool { return len(s.objects)+len(s.types) == 0 && s.namespace == "" }

// arguments returns what a command names.
func (s scope) arguments() []string {
	if len(s.types) > 0 {
		return []string{strings.Join(s.types, ",")}
	}
	if len(s.objects) < 2 {
		return slices.Clone(s.objects)
	}
	// Objects of one type share it, since it can be longer than their names.
	resource, _, _ := strings.Cut(s.objects[0], "/")
	words := []string{resource}
	for _, object := range s.objects {
		name, same := strings.CutPrefix(object, resource+"/")
		if !same {
			return slices.Clone(s.objects)
		}
		words = append(words, name)
	}
	return words
}

// where returns the flag for the namespace.
func (s scope) where(verb string) []string {
	switch {
	case s.namespace != "":
		return option("-n", s.namespace)
	case s.clusterOnly, verb == undelete && s.isEverything():
		return nil
	}
	return []string{"-A"}
}

// String is for a title.
func (s scope) String() string {
	switch {
	case len(s.objects) == 1:
		return "this object"
	case len(s.objects) > 1:
		return "these objects"
	case len(s.types) == 1:
		return "the objects of this type"
	case len(s.types) > 1:
		return "the objects of these types"
	case s.namespace != "":
		return "the objects in " + visible(s.namespace)
	}
	return "the objects of the whole cluster"
}

// has says whether the object of a write is in the scope.
func (s scope) has(w *write) bool {
	switch {
	case s.namespace != "" && w.Namespace != "" && w.Namespace != s.namespace:
		return false
	case len(s.objects) > 0:
		return slices.Contains(s.objects, w.Object)
	case len(s.types) > 0:
		return slices.Contains(s.types, w.resource)
	}
	return s.namespace == "" || w.home == s.namespace
}

// incident is what a command is to undo.
type incident struct {
	listed   []*write
	wanted   []*write // those of them that the command is to undo
	since    []write  // all writes from the first listed one on, since a command undoes up to the present
	filtered bool     // for one resource, which may therefore be named
}

// wants says whether an undo of a choice is to take a listed write. Records and the objects of controllers lie in each
// period, so they count only if the user has asked for their resource.
func (c *choice) wants(w *write) bool {
	switch {
	case w.report:
		return false
	case c.resource != "":
		return true
	}
	return w.nature == nature.Declared && !w.ended && (c.hasManager() || !w.byKubernetes())
}

// narrowest returns the smallest scope that has all wanted writes.
func (i incident) narrowest(verb string) scope {
	wanted := i.wanted
	if verb == undelete {
		wanted = withoutContents(wanted)
	}
	objects, types, spaces, homes := map[string]bool{}, map[string]bool{}, map[string]bool{}, map[string]bool{}
	nameable := true
	for _, w := range wanted {
		objects[w.Object], types[w.resource], homes[w.home] = true, true, true
		if w.Namespace != "" {
			spaces[w.Namespace] = true
		}
		nameable = nameable && i.mayName(verb, w)
	}
	s := scope{namespace: only(spaces), clusterOnly: len(spaces) == 0}
	if nameable && len(objects) <= maxObjects && len(spaces) <= 1 {
		s.objects = slices.Sorted(maps.Keys(objects))
		return s
	}
	s.types = slices.Sorted(maps.Keys(types))
	wide, few := scope{namespace: only(homes)}, len(types) <= maxTypes
	switch {
	case i.filtered:
		return s
	case i.hasRecords(s):
		return wide
	case wide.namespace != "" && types[namespaces]: // -n does not narrow a resource of the whole cluster
		return wide
	case few, verb == revert && wide.isEverything(): // a long line is better than a revert of everything
		return s
	}
	return wide
}

// mayName says whether a command may name an object. For a name, the commands also do what they otherwise refuse: they
// run a Job again, risk the disk of a claim, and prune a namespace or a definition with all its objects.
func (i incident) mayName(verb string, w *write) bool {
	switch {
	case w.ended:
		return false
	case i.filtered, verb == undelete:
		return true
	case w.resource == namespaces, w.resource == definitions:
		return w.Operation != "create"
	}
	return w.resource != claims
}

// hasRecords says whether a command would change records, or objects that may be some, because it names their type.
func (i incident) hasRecords(s scope) bool {
	return slices.ContainsFunc(i.since, func(w write) bool { return w.mayBeRecord() && s.has(&w) })
}

// secretsOf returns the writes of Secrets whose earlier content a command needs.
func (i incident) secretsOf(verb string, s scope) (needed []*write) {
	for k := range i.since {
		w := &i.since[k]
		if w.resource != secrets || w.Operation == "create" || verb == undelete && !w.deletes() {
			continue
		}
		withNamespace := slices.Contains(s.types, namespaces) || slices.Contains(s.objects, namespaces+"/"+w.Namespace)
		// A controller's Secret comes back with its owner.
		withOwner := w.nature == nature.Derived && slices.Contains(i.listed, w)
		if s.has(w) || verb == undelete && (withNamespace || withOwner) {
			needed = append(needed, w)
		}
	}
	return needed
}

// withoutContents leaves out the deletions of objects that come back with their namespace or their definition.
func withoutContents(deletions []*write) []*write {
	spaces, types := map[string]bool{}, map[string]bool{}
	for _, w := range deletions {
		switch w.resource {
		case namespaces:
			spaces[w.name] = true
		case definitions:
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
