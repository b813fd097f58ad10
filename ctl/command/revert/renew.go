// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo"
)

// finder tells what exists now: the cluster, or else the store.
type finder interface {
	// Find returns an object, or nil if it does not exist.
	Find(ctx context.Context, kind schema.GroupVersionKind, namespace, name string) (*unstructured.Unstructured, error)
	// lives says whether the history service has told that an owner still exists.
	lives(owner types.UID) bool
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
		isClosed := apierrors.IsForbidden(err) || errors.Is(err, rpctypes.ErrPermissionDenied)
		if isClosed && now.lives(ref.UID) {
			found = append(found, ref)
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("can't look up the owner %s %s: %w", ref.Kind, ref.Name, err)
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

// renewInnerOwners is existingOwners for the references inside an object. lacksOwner says that one was removed whose
// owner the plan creates.
func renewInnerOwners(ctx context.Context, now finder, s *undo.Step, o *unstructured.Unstructured) (lacksOwner bool, err error) {
	undo.EditInnerReferences(o, func(ref metav1.OwnerReference) types.UID {
		comesEarlier, isRenewed := s.InnerOwners[ref.UID]
		if !isRenewed || err != nil {
			return ref.UID
		}
		var notes undo.Outcome
		var found []metav1.OwnerReference
		found, err = existingOwners(ctx, now, s.Object.Namespace, []metav1.OwnerReference{ref}, &notes)
		switch {
		case len(found) > 0:
			return found[0].UID
		case comesEarlier:
			lacksOwner = true
		default:
			s.Note(notes.Reason)
		}
		return ""
	})
	return lacksOwner, err
}

// needInnerOwners is renewInnerOwners for a write. A dry run has created no owner, and checks the old references.
func (a *applier) needInnerOwners(ctx context.Context, s *undo.Step, o *unstructured.Unstructured) error {
	if len(s.InnerOwners) == 0 {
		return nil
	}
	renewed := o.DeepCopy()
	lacksOwner, err := renewInnerOwners(ctx, a, s, renewed)
	switch {
	case err != nil:
		return err
	case !lacksOwner:
		o.Object = renewed.Object
	case !a.DryRun():
		return temporary{errors.New("a template in the object refers to an owner that has not been restored. " +
			"If the template is immutable, this reference cannot be corrected later, so the object was not written")}
	}
	return nil
}
