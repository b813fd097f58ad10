// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package apply

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/undo"
)

// reserveVolume reserves the old volume of a PVC for it, and names it in o. A released volume still has the UID of the
// old PVC, and is never bound again. Without the UID, it waits for a PVC of that name. So it is safe before the PVC
// exists, and a StatefulSet that is faster gets it, too.
func (c *creator) reserveVolume(ctx context.Context, s *undo.Step, old, o *unstructured.Unstructured) error {
	name := undo.Text(old, "spec", "volumeName")
	if name == "" {
		return nil
	}
	volume, err := c.findFacts(ctx, undo.PVKind, name)
	if err != nil {
		return err
	}
	pvc, err := c.Find(ctx, undo.PVCKind, s.Object.Namespace, s.Object.Name)
	if err != nil {
		return err
	}
	ref := func(field string) string { return undo.Text(volume, "spec", "claimRef", field) }
	isGone := volume == nil || volume.GetDeletionTimestamp() != nil
	needsNoVolume := pvc != nil && pvc.GetDeletionTimestamp() != nil
	hasVolume := pvc != nil && undo.Text(pvc, "metadata", "uid") == ref("uid")
	namesThisPVC := ref("name") == s.Object.Name && ref("namespace") == s.Object.Namespace
	switch bound := undo.Text(pvc, "spec", "volumeName"); {
	case needsNoVolume, hasVolume:
		return nil
	case volume == nil && c.scope.IsConfined && !undo.WasBound(old): // the user learns nothing of such a PV
		return nil
	case bound != "" && bound != name: // the read-back says so
		return nil
	case isGone && c.wantedPVs[name]:
		// With a new, empty volume, the PVC could never get the old one.
		s.Note("it is waiting for its PV " + name)
		return unstructured.SetNestedField(o.Object, name, "spec", "volumeName")
	case isGone:
		if undo.Text(o, "spec", "volumeName") == "" {
			s.Note(fmt.Sprintf("its PV %s no longer exists, so it gets a new, empty volume", name))
		} else {
			s.Note(fmt.Sprintf("it is waiting for its PV %s, which no longer exists", name))
		}
		return nil
	case ref("name") != "" && !namesThisPVC:
		taken := fmt.Sprintf("its PV %s now belongs to the PVC %s/%s", name, ref("namespace"), ref("name"))
		if !s.Asked {
			return fmt.Errorf("%s. To restore the PVC without its data, pass --include %s", taken, s.Name())
		}
		s.Note(taken)
		return nil
	}
	if ref("uid") != "" {
		r, err := c.Resource(ctx, undo.PVKind)
		if err != nil {
			return err
		}
		patch := map[string]any{"spec": map[string]any{"claimRef": map[string]any{"uid": nil, "resourceVersion": nil}}}
		if _, err := c.Patch(ctx, r, volume, patch, c.undeleter()); apierrors.IsConflict(err) {
			return errAgain
		} else if err != nil {
			return fmt.Errorf("can't reserve the PV %s for the restored PVC: %w", name, err)
		}
	}
	s.Note("with its old PV " + name)
	if !undo.IsRetained(volume) {
		s.Note("check the data, because the reclaim policy may have deleted it")
	}
	return unstructured.SetNestedField(o.Object, name, "spec", "volumeName")
}
