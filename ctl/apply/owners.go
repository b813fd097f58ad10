// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package apply

import (
	"context"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/undo"
)

// With the admission plugin OwnerReferencesPermissionEnforcement, only a user who may update an owner's finalizers can
// set blockOwnerDeletion. That field only orders a deletion in the foreground, so a reference can do without it.

// unblock removes blockOwnerDeletion from some references, if that is the cause of a refusal. It says whether it did.
func unblock(s *undo.Step, refs []metav1.OwnerReference, refusal error) (changed bool) {
	if !apierrors.IsForbidden(refusal) || !strings.Contains(refusal.Error(), "cannot set blockOwnerDeletion") {
		return false
	}
	for i, ref := range refs {
		if ref.BlockOwnerDeletion != nil && *ref.BlockOwnerDeletion {
			refs[i].BlockOwnerDeletion = nil
			changed = true
			s.Note("its owner references lack blockOwnerDeletion, which you may not set")
		}
	}
	return changed
}

// setOwners gives an object of the cluster other references.
func (a *Applier) setOwners(ctx context.Context, s *undo.Step, r kube.Resource, live *unstructured.Unstructured, refs []metav1.OwnerReference) (*unstructured.Unstructured, error) {
	manager := a.reverter()
	if s.Action == undo.Create {
		manager = a.undeleter()
	}
	patched, err := a.Patch(ctx, r, live, metadata("ownerReferences", refs), manager)
	if unblock(s, refs, err) {
		return a.Patch(ctx, r, live, metadata("ownerReferences", refs), manager)
	}
	return patched, err
}
