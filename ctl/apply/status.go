// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package apply

import (
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/util/retry"

	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/undo"
	"keelson.io/keelson/undo/fields"
)

// restoreStatus gives a new custom resource its old status. kube-apiserver can't create it with that status, so an
// operator that is still running sees it without. If the operator has reacted already, the user must know.
func (c *creator) restoreStatus(ctx context.Context, s *undo.Step, r kube.Resource, old, live *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	var status map[string]any
	err := retry.RetryOnConflict(conflicts, func() (err error) {
		if live == nil {
			if live, err = c.getCreated(ctx, s, r); err != nil {
				return err
			}
		}
		entries := live.GetManagedFields()
		i := slices.IndexFunc(entries, func(e metav1.ManagedFieldsEntry) bool { return !undo.IsUndeleter(e.Manager) })
		if i >= 0 && !isSuspendedForStatus(s, r) {
			s.Unmet = true
			s.Note(fmt.Sprintf("%s has written it before it had its status, so its operator may have treated it as new. "+
				"Stop the operator, and check the data", entries[i].Manager))
		}
		status = statusFor(old, live)
		live.Object["status"] = status
		live, err = c.UpdateStatus(ctx, r, live, c.undeleter())
		return err
	})
	if err == nil {
		err = checkStatus(status, live)
	}
	if err != nil {
		if !isTransient(err) {
			s.Reason = "" // it has promised the status
		}
		return nil, fmt.Errorf("the object was created, but its status could not be written: %w. Keep its operator stopped", err)
	}
	return live, nil
}

// checkStatus returns an error if kube-apiserver has dropped or changed a part of a status. It may add defaults.
func checkStatus(wanted map[string]any, live *unstructured.Unstructured) error {
	stored, _, _ := unstructured.NestedMap(live.Object, "status")
	shape := &fields.Shape{}
	differ := shape.Changed(wanted, stored)
	added := shape.Removed(wanted, differ)
	if lost := differ.Where(func(p fields.Path) bool { return !added.Touches(p) }); len(lost) > 0 {
		return fmt.Errorf("kube-apiserver stored a different value for %s", lost.Names())
	}
	return nil
}

// hasOldStatus says whether an interrupted command has written the status already. The operator may have gone on since.
func hasOldStatus(live *unstructured.Unstructured) bool {
	return slices.ContainsFunc(fields.Entries(live), func(e fields.Entry) bool {
		return undo.IsUndeleter(e.Manager) && e.Subresource == "status"
	})
}

// statusFor returns the status of a deleted object for its successor, which counts its generations anew. An operator
// may ignore each generation up to the one that it has observed.
func statusFor(old, live *unstructured.Unstructured) map[string]any {
	status, _, _ := unstructured.NestedMap(old.Object, "status")
	conditions, _ := status["conditions"].([]any)
	for _, part := range append([]any{status}, conditions...) {
		if values, _ := part.(map[string]any); values["observedGeneration"] == old.GetGeneration() {
			values["observedGeneration"] = live.GetGeneration()
		}
	}
	return status
}
