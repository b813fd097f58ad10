// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package fields

import (
	"bytes"
	"encoding/json"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	kjson "k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/structured-merge-diff/v7/fieldpath"
)

// Entry is an entry of an object's managed fields.
type Entry struct {
	Manager, Operation, Subresource string
	Fields                          Set
	// write tells one write of the manager from another, if a second lies between them.
	write [5]string
}

// Entries returns the managed fields of an object.
func Entries(o *unstructured.Unstructured) []Entry {
	list, _, _ := unstructured.NestedFieldNoCopy(o.Object, "metadata", "managedFields")
	elements, _ := list.([]any)
	var entries []Entry
	for _, element := range elements {
		e, _ := element.(map[string]any)
		text := func(name string) string {
			s, _ := e[name].(string)
			return s
		}
		entries = append(entries, Entry{
			Manager: text("manager"), Operation: text("operation"), Subresource: text("subresource"), Fields: setOf(e["fieldsV1"]),
			write: [5]string{text("manager"), text("operation"), text("apiVersion"), text("subresource"), text("time")},
		})
	}
	return entries
}

// setOf reads fieldsV1. It writes keys and values again, as Shape does, because JSON has several forms for one text.
func setOf(tree any) Set {
	steps, _ := tree.(map[string]any)
	set := make(Set, len(steps))
	for step, below := range steps {
		switch {
		case isField(step):
			set[step] = setOf(below)
		case isElement(step):
			var value any
			if err := kjson.Unmarshal([]byte(step[2:]), &value); err == nil {
				set[encodeStep(step[:2], value)] = setOf(below)
			}
		}
	}
	return set
}

// Writer returns the manager whose write has changed some fields, or "" if the managed fields before and after the
// write do not tell. Whoever sets a field takes it from all others, so one such field names the writer. Whoever only
// removes fields leaves a trace only by server-side apply: a new time.
func (s *Shape) Writer(before, after []Entry, object map[string]any, changed Set) string {
	sole := func(wrote func(Entry) bool) (manager string) {
		for _, e := range after {
			if wrote(e) && manager != "" && manager != e.Manager {
				return ""
			} else if wrote(e) {
				manager = e.Manager
			}
		}
		return manager
	}
	set := s.present(object, changed)
	owns := func(test func(Set, Path) bool) func(Entry) bool {
		return func(e Entry) bool {
			for p := range set.Paths() {
				if test(e.Fields, p) {
					return true
				}
			}
			return false
		}
	}
	for _, wrote := range []func(Entry) bool{
		owns(Set.has),
		func(e Entry) bool {
			return !slices.ContainsFunc(before, func(b Entry) bool { return b.write == e.write })
		},
		owns(Set.Touches), // the field is part of a map that is managed as a whole
	} {
		if manager := sole(wrote); manager != "" {
			return manager
		}
	}
	return ""
}

// present returns those of some fields that a value has.
func (s *Shape) present(value any, fields Set) Set {
	p, _ := s.split(value)
	found := Set{}
	for step, rest := range fields {
		if below, ok := p.values[step]; ok && len(rest) == 0 {
			found[step] = nil
		} else if ok {
			if rest = s.at(step).present(below, rest); len(rest) > 0 {
				found[step] = rest
			}
		}
	}
	return found
}

// Removed returns those of some changed fields that an object lacks.
func (s *Shape) Removed(object map[string]any, changed Set) Set {
	present := s.present(object, changed)
	return changed.Where(func(p Path) bool { return p[len(p)-1] != orderStep && !present.Touches(p) })
}

// Owners returns the entries that have a field, or else the map or list that it is a part of.
func Owners(entries []Entry, p Path) []Entry {
	owners := slices.DeleteFunc(slices.Clone(entries), func(e Entry) bool { return !e.Fields.has(p) })
	if len(owners) > 0 {
		return owners
	}
	return slices.DeleteFunc(slices.Clone(entries), func(e Entry) bool { return !e.Fields.Touches(p) })
}

// GiveBack moves the fields that a manager owns now to the managers that had applied them then. Otherwise their next
// server-side apply would end in a conflict. moved is false if there are no such fields.
func GiveBack(now, then []metav1.ManagedFieldsEntry, manager string) (entries []metav1.ManagedFieldsEntry, moved bool, err error) {
	entries = slices.Clone(now)
	own := slices.IndexFunc(entries, func(e metav1.ManagedFieldsEntry) bool { return e.Manager == manager })
	if own < 0 {
		return now, false, nil
	}
	taken, err := parse(entries[own])
	left := taken
	for _, old := range then {
		if err != nil || old.Operation != metav1.ManagedFieldsOperationApply || old.APIVersion != entries[own].APIVersion {
			continue
		}
		var had *fieldpath.Set
		if had, err = parse(old); err != nil || had.Intersection(taken).Empty() {
			continue
		}
		i := slices.IndexFunc(entries, func(e metav1.ManagedFieldsEntry) bool { return SameManager(e, old) })
		if i < 0 {
			old.FieldsV1 = nil
			i = len(entries)
			entries = append(entries, old)
		}
		var has *fieldpath.Set
		if has, err = parse(entries[i]); err == nil {
			entries[i].FieldsV1, err = encode(has.Union(had.Intersection(taken)))
		}
		left = left.Difference(had)
		moved = true
	}
	if err != nil || !moved {
		return now, false, err
	}
	entries[own].FieldsV1, err = encode(left) // kube-apiserver drops an empty entry
	return entries, true, err
}

// SameManager says whether kube-apiserver takes two entries for those of one manager.
func SameManager(a, b metav1.ManagedFieldsEntry) bool {
	if a.Manager != b.Manager || a.Operation != b.Operation || a.Subresource != b.Subresource {
		return false
	}
	// A manager has one entry for its applies, and one for its updates in each API version.
	return a.Operation == metav1.ManagedFieldsOperationApply || a.APIVersion == b.APIVersion
}

func parse(e metav1.ManagedFieldsEntry) (*fieldpath.Set, error) {
	set := fieldpath.NewSet()
	if e.FieldsV1 == nil {
		return set, nil
	}
	data, err := json.Marshal(e.FieldsV1)
	if err != nil {
		return nil, err
	}
	return set, set.FromJSON(bytes.NewReader(data))
}

func encode(set *fieldpath.Set) (*metav1.FieldsV1, error) {
	data, err := set.ToJSON()
	if err != nil {
		return nil, err
	}
	fields := &metav1.FieldsV1{}
	return fields, json.Unmarshal(data, fields)
}
