// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

var (
	volumeKind     = schema.GroupVersionKind{Version: "v1", Kind: "PersistentVolume"}
	definitionKind = schema.GroupVersionKind{Group: "apiextensions.k8s.io", Version: "v1", Kind: "CustomResourceDefinition"}
)

// giveVolume reserves the old volume of a claim for it, and names it in o. A released volume still has the UID of the
// old claim, and is never bound again. Without the UID, it waits for a claim of that name. So it is safe before the
// claim exists, and a StatefulSet that is faster gets it, too.
func (c *creator) giveVolume(ctx context.Context, i *item, old, o *unstructured.Unstructured) error {
	name := text(old, "spec", "volumeName")
	if name == "" {
		return nil
	}
	volume, err := c.Find(ctx, volumeKind, "", name)
	if err != nil {
		return err
	}
	claim, err := c.Find(ctx, claimKind, i.object.Namespace, i.object.Name)
	if err != nil {
		return err
	}
	ref := func(field string) string { return text(volume, "spec", "claimRef", field) }
	switch bound := text(claim, "spec", "volumeName"); {
	case claim != nil && (claim.GetDeletionTimestamp() != nil || text(claim, "metadata", "uid") == ref("uid")):
		return nil
	case bound != "" && bound != name:
		if volume != nil {
			i.note(fmt.Sprintf("it has the volume %s, and its old data are in %s: to delete the claim could delete a disk", bound, name))
		}
		return nil
	case (volume == nil || volume.GetDeletionTimestamp() != nil) && c.coming[volumes+"/"+name]:
		// With a new, empty volume, the claim could never get the old one.
		i.note("it waits for its volume " + name)
		return unstructured.SetNestedField(o.Object, name, "spec", "volumeName")
	case volume == nil || volume.GetDeletionTimestamp() != nil:
		if text(o, "spec", "volumeName") == "" {
			i.note(fmt.Sprintf("its volume %s is gone: it gets a new, empty one", name))
		} else {
			i.note(fmt.Sprintf("it waits for its volume %s, which is gone", name))
		}
		return nil
	case ref("name") != "" && (ref("name") != i.object.Name || ref("namespace") != i.object.Namespace):
		if i.note(fmt.Sprintf("its volume %s belongs to the claim %s/%s", name, ref("namespace"), ref("name"))); !i.asked {
			i.result = leftOut
		}
		return nil
	}
	if ref("uid") != "" {
		r, err := c.Client.Resource(ctx, volumeKind)
		if err != nil {
			return err
		}
		patch := map[string]any{"spec": map[string]any{"claimRef": map[string]any{"uid": nil, "resourceVersion": nil}}}
		if _, err := c.Patch(ctx, r, volume, patch, undeleter); apierrors.IsConflict(err) {
			return errAgain
		} else if err != nil {
			return fmt.Errorf("reserve its volume %s: %w", name, err)
		}
	}
	i.note("with its volume " + name)
	if !isRetained(volume) {
		i.note("check its data, which the reclaim policy may have deleted")
	}
	return unstructured.SetNestedField(o.Object, name, "spec", "volumeName")
}
