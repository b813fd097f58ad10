// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"keelson.io/keelson/internal/undo"
	"keelson.io/keelson/registry/object/manifest"
)

// finder tells what exists now: the cluster, or else the store.
type finder interface {
	// Find returns an object, or nil if it does not exist.
	Find(ctx context.Context, kind schema.GroupVersionKind, namespace, name string) (*unstructured.Unstructured, error)
}

// renew returns a deleted object as it can be created, without references to owners. plainStatus says that its status
// is no subresource, and so ordinary data.
func renew(ctx context.Context, now finder, old *unstructured.Unstructured, plainStatus bool) (*unstructured.Unstructured, error) {
	o := old.DeepCopy()
	manifest.Renew(o)
	if status, ok := old.Object["status"]; ok && plainStatus {
		o.Object["status"] = status
	}
	// A PVC that has lost its volume takes it again only if the volume names its UID.
	if uid := undo.Text(old, "spec", "claimRef", "uid"); uid != "" && old.GroupVersionKind() == undo.PVKind {
		pvc, err := now.Find(ctx, undo.PVCKind, undo.Text(old, "spec", "claimRef", "namespace"), undo.Text(old, "spec", "claimRef", "name"))
		if err != nil {
			return nil, err
		}
		if undo.Text(pvc, "metadata", "uid") == uid {
			return o, unstructured.SetNestedField(o.Object, uid, "spec", "claimRef", "uid")
		}
	}
	return o, nil
}

// existingOwners returns the references whose owners exist, with the UIDs that these have now. It notes the others.
func existingOwners(ctx context.Context, now finder, namespace string, refs []metav1.OwnerReference, v *undo.Outcome) (found []metav1.OwnerReference, err error) {
	for _, ref := range refs {
		owner, err := now.Find(ctx, undo.KindOf(ref), namespace, ref.Name)
		if err != nil {
			return nil, fmt.Errorf("its owner %s %s: %w", ref.Kind, ref.Name, err)
		}
		if owner == nil || owner.GetDeletionTimestamp() != nil {
			v.Note(undo.LostOwner(ref))
			continue
		}
		ref.UID = owner.GetUID()
		found = append(found, ref)
	}
	return found, nil
}
