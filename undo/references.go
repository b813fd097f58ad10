// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
)

// An inner reference is an owner reference outside an object's own metadata, as in the volumeClaimTemplates of a
// StatefulSet. With an old UID there, the garbage collector deletes each object that is made from the template.

// EditInnerReferences gives each inner reference the UID that edit returns. An empty one removes the reference.
func EditInnerReferences(o *unstructured.Unstructured, edit func(metav1.OwnerReference) types.UID) {
	isRemoved := func(value any) bool {
		fields, _ := value.(map[string]any)
		var ref metav1.OwnerReference
		if runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &ref) != nil || ref.UID == "" || ref.APIVersion == "" {
			return false
		}
		uid := edit(ref)
		if uid != ref.UID {
			fields["uid"] = string(uid)
		}
		return uid == ""
	}
	for name, value := range o.Object {
		if name != "metadata" {
			removeReferences(value, isRemoved)
		}
	}
}

// removeReferences looks at the fields ownerReferences, and at those which custom resources name alike.
func removeReferences(value any, isRemoved func(any) bool) {
	elements, _ := value.([]any)
	for _, element := range elements {
		removeReferences(element, isRemoved)
	}
	fields, _ := value.(map[string]any)
	for name, field := range fields {
		list, _ := field.([]any)
		switch {
		case !strings.HasPrefix(name, "ownerRef"):
			removeReferences(field, isRemoved)
		case len(list) > 0:
			list = slices.DeleteFunc(list, isRemoved)
			fields[name] = list
			if len(list) == 0 {
				delete(fields, name)
			}
		case isRemoved(field):
			delete(fields, name)
		}
	}
}

func innerReferences(o *unstructured.Unstructured) (all []metav1.OwnerReference) {
	EditInnerReferences(o, func(ref metav1.OwnerReference) types.UID {
		all = append(all, ref)
		return ref.UID
	})
	return all
}

// alignInnerReferences gives owners the UIDs that they have in like.
func alignInnerReferences(o, like *unstructured.Unstructured) {
	EditInnerReferences(o, func(ref metav1.OwnerReference) types.UID {
		for _, is := range innerReferences(like) {
			if SameOwner(ref, is) {
				return is.UID
			}
		}
		return ref.UID
	})
}

// withoutReferences removes all owner references from an object, and returns it.
func withoutReferences(o *unstructured.Unstructured) *unstructured.Unstructured {
	o.SetOwnerReferences(nil)
	EditInnerReferences(o, func(metav1.OwnerReference) types.UID { return "" })
	return o
}

// isOwnersUID says whether an inner reference is known to mean an object of this cluster. A custom resource may hold
// the manifests for another one.
func (p *planner) isOwnersUID(h *KeyHistory, o *unstructured.Unstructured, ref metav1.OwnerReference) bool {
	return !h.IsCustom() || p.byUID[ref.UID] != nil || HasOwner(o, ref)
}

func (s *Step) addInnerOwner(uid types.UID, comesEarlier bool) {
	if s.InnerOwners == nil {
		s.InnerOwners = map[types.UID]bool{}
	}
	s.InnerOwners[uid] = comesEarlier
}

// orderByInnerOwners puts an object after these owners, because a template may be immutable.
func (p *planner) orderByInnerOwners(c *creation) {
	s := c.step
	for _, ref := range innerReferences(c.object) {
		owner := p.planCreation(p.byUID[ref.UID])
		comesEarlier := owner != nil && owner != s && owner.IsOpen() && owner.Owners[s.Base.uid] == nil
		if comesEarlier && !p.Manifests {
			// The ReplicaSets of a rollout have the template, too, and come between.
			s.Stage = max(s.Stage, owner.Stage+2)
		}
		if p.isOwnersUID(c.KeyHistory, c.object, ref) {
			s.addInnerOwner(ref.UID, comesEarlier)
		}
	}
}

// noteInnerOwners notes the inner references that a revert brings back.
func (p *planner) noteInnerOwners(c *change) {
	kept := innerReferences(c.now)
	for _, ref := range innerReferences(c.target) {
		isKept := slices.ContainsFunc(kept, func(is metav1.OwnerReference) bool { return is.UID == ref.UID })
		if !isKept && p.isOwnersUID(c.KeyHistory, c.target, ref) {
			c.addInnerOwner(ref.UID, p.restoredUIDs[ref.UID])
		}
	}
}
