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
	all     []*KeyHistory // in the order of their keys
	byUID   map[types.UID]*KeyHistory
	byName  map[string]*KeyHistory // those without a namespace
	byID    map[ID]*KeyHistory
	byKind  map[Reference]*KeyHistory
	byOwner map[types.UID][]*KeyHistory
}

// Reference names an object as an owner reference does.
type Reference struct {
	Kind            schema.GroupKind
	Namespace, Name string
}

func newExisting(objects *Objects) *existing {
	e := &existing{
		objects: objects, byUID: map[types.UID]*KeyHistory{}, byName: map[string]*KeyHistory{}, byKind: map[Reference]*KeyHistory{}, byOwner: map[types.UID][]*KeyHistory{},
		byID: map[ID]*KeyHistory{},
	}
	histories := map[string]*KeyHistory{}
	maps.Copy(histories, objects.Related)
	for key, h := range objects.Histories {
		// After a gap in the history, only the name of a successor may be known. A backup does not tell what exists.
		if !h.Last().Withheld && !h.Last().Assumed {
			histories[key] = h
		}
	}
	for _, h := range slices.SortedFunc(maps.Values(histories), byKey) {
		last := h.Last()
		if last.Deleted {
			continue
		}
		e.all = append(e.all, h)
		e.byID[h.ID()] = h
		e.byKind[Reference{last.Kind().GroupKind(), h.Object.Namespace, h.Object.Name}] = h
		if last.uid != "" {
			e.byUID[last.uid] = h
		}
		for _, uid := range last.owners {
			e.byOwner[uid] = append(e.byOwner[uid], h)
		}
		if h.Object.Namespace == "" {
			e.byName[h.Name()] = h
		}
	}
	return e
}

// load returns an object without a namespace, or nil if it does not exist.
func (e *existing) load(name string) (*unstructured.Unstructured, error) {
	h := e.byName[name]
	if h == nil {
		return nil, nil
	}
	return e.objects.Load(h, h.Last())
}

// hasOwner says whether an owner exists, perhaps with another UID, and is not being deleted.
func (e *existing) hasOwner(namespace string, ref metav1.OwnerReference) bool {
	return slices.ContainsFunc([]string{namespace, ""}, func(namespace string) bool {
		h := e.byKind[Reference{KindOf(ref).GroupKind(), namespace, ref.Name}]
		return h != nil && !h.IsPending()
	})
}

// ancestors returns the objects that an object would go with: its owners, its namespace, its CRD, and theirs.
func (e *existing) ancestors(h *KeyHistory) (all []types.UID) {
	add := func(uid types.UID) {
		if uid != "" && !slices.Contains(all, uid) { // owners can form a cycle
			all = append(all, uid)
		}
	}
	addParents := func(h *KeyHistory) {
		for _, uid := range h.Last().owners {
			add(uid)
		}
		for _, name := range h.containers() {
			if container := e.byName[name]; container != nil {
				add(container.Last().uid)
			}
		}
	}
	addParents(h)
	for i := 0; i < len(all); i++ {
		if parent := e.byUID[all[i]]; parent != nil {
			addParents(parent)
		}
	}
	return all
}
