// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package apply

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

// Finder tells what exists now: the cluster, or else the store.
type Finder interface {
	// Find returns an object, or nil if it does not exist.
	Find(ctx context.Context, kind schema.GroupVersionKind, namespace, name string) (*unstructured.Unstructured, error)
	// Lives says whether the history service has told that an owner still exists.
	Lives(owner types.UID) bool
}

// Renew returns a deleted object as it can be created, without its status and its references to owners.
func Renew(ctx context.Context, now Finder, old *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	o := old.DeepCopy()
	manifest.Renew(o)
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

// CopyStatus gives a renewed object its old status. That is for a status that is no subresource, and so ordinary data.
func CopyStatus(renewed, old *unstructured.Unstructured) {
	if status, has := old.Object["status"]; has {
		renewed.Object["status"] = status
	}
}

// ExistingOwners returns the references whose owners exist, with the UIDs that these have now. It notes the others.
func ExistingOwners(ctx context.Context, now Finder, namespace string, refs []metav1.OwnerReference, v *undo.Outcome) (found []metav1.OwnerReference, err error) {
	for _, ref := range refs {
		owner, err := now.Find(ctx, undo.KindOf(ref), namespace, ref.Name)
		isClosed := apierrors.IsForbidden(err) || errors.Is(err, rpctypes.ErrPermissionDenied)
		if isClosed && now.Lives(ref.UID) {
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

// RenewInnerOwners is ExistingOwners for the references inside an object. lacksOwner says that one was removed whose
// owner the plan creates.
func RenewInnerOwners(ctx context.Context, now Finder, s *undo.Step, o *unstructured.Unstructured) (lacksOwner bool, err error) {
	undo.EditInnerReferences(o, func(ref metav1.OwnerReference) types.UID {
		comesEarlier, isRenewed := s.InnerOwners[ref.UID]
		if !isRenewed || err != nil {
			return ref.UID
		}
		var notes undo.Outcome
		var found []metav1.OwnerReference
		found, err = ExistingOwners(ctx, now, s.Object.Namespace, []metav1.OwnerReference{ref}, &notes)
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

// needInnerOwners is RenewInnerOwners for a write. A dry run has created no owner, and checks the old references.
func (a *Applier) needInnerOwners(ctx context.Context, s *undo.Step, o *unstructured.Unstructured) error {
	if len(s.InnerOwners) == 0 {
		return nil
	}
	renewed := o.DeepCopy()
	lacksOwner, err := RenewInnerOwners(ctx, a, s, renewed)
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
