// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
)

// existing are the known objects that exist now.
type existing struct {
	objects *Objects
	all     []*Life // in the order of their keys
	byUID   map[types.UID]*Life
	byName  map[string]*Life // those without a namespace
	byKind  map[Reference]*Life
	byOwner map[types.UID][]*Life
}

// Reference names an object as an owner reference does.
type Reference struct {
	Kind            schema.GroupKind
	Namespace, Name string
}

func newExisting(objects *Objects) *existing {
	e := &existing{
		objects: objects, byUID: map[types.UID]*Life{}, byName: map[string]*Life{}, byKind: map[Reference]*Life{}, byOwner: map[types.UID][]*Life{},
	}
	lives := map[string]*Life{}
	maps.Copy(lives, objects.Around)
	for key, l := range objects.Lives {
		if !l.Last().Withheld { // after a gap in the history, only the name of its successor may be known
			lives[key] = l
		}
	}
	for _, l := range slices.SortedFunc(maps.Values(lives), byKey) {
		last := l.Last()
		if last.Deleted {
			continue
		}
		e.all = append(e.all, l)
		e.byKind[Reference{last.Kind().GroupKind(), l.Object.Namespace, l.Object.Name}] = l
		if last.uid != "" {
			e.byUID[last.uid] = l
		}
		for _, uid := range last.owners {
			e.byOwner[uid] = append(e.byOwner[uid], l)
		}
		if l.Object.Namespace == "" {
			e.byName[l.Name()] = l
		}
	}
	return e
}

// load returns an object without a namespace, or nil if it does not exist.
func (e *existing) load(name string) (*unstructured.Unstructured, error) {
	l := e.byName[name]
	if l == nil {
		return nil, nil
	}
	return e.objects.Load(l, l.Last())
}

// hasOwner says whether an owner exists, perhaps with another UID, and is not being deleted.
func (e *existing) hasOwner(namespace string, ref metav1.OwnerReference) bool {
	return slices.ContainsFunc([]string{namespace, ""}, func(namespace string) bool {
		l := e.byKind[Reference{KindOf(ref).GroupKind(), namespace, ref.Name}]
		return l != nil && !l.IsPending()
	})
}

// ancestors returns the objects that an object would go with: its owners, its namespace, its CRD, and theirs.
func (e *existing) ancestors(l *Life) (all []types.UID) {
	add := func(uid types.UID) {
		if uid != "" && !slices.Contains(all, uid) { // owners can form a cycle
			all = append(all, uid)
		}
	}
	addParents := func(l *Life) {
		for _, uid := range l.Last().owners {
			add(uid)
		}
		for _, name := range l.containers() {
			if container := e.byName[name]; container != nil {
				add(container.Last().uid)
			}
		}
	}
	addParents(l)
	for i := 0; i < len(all); i++ {
		if parent := e.byUID[all[i]]; parent != nil {
			addParents(parent)
		}
	}
	return all
}
