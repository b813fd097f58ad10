// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package apply

import (
	"context"
	"errors"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/util/retry"

	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/undo"
)

// This file keeps Flux and Argo CD from acting on a deployer that an undo creates or deletes.

// isSuspendedForStatus says whether a step creates a HelmRelease suspended. Flux would otherwise see it without its
// status, and upgrade the release at once.
func isSuspendedForStatus(s *undo.Step, r kube.Resource) bool {
	return s.Is(undo.HelmReleases) && s.RestoresStatus && r.Status
}

func suspended(deployer *unstructured.Unstructured) *unstructured.Unstructured {
	deployer = deployer.DeepCopy()
	_ = unstructured.SetNestedField(deployer.Object, true, "spec", "suspend") // a spec is always a map
	return deployer
}

// resume gives a HelmRelease that has its status the old value of its field suspend.
func (c *creator) resume(ctx context.Context, s *undo.Step, r kube.Resource, old *unstructured.Unstructured) (live *unstructured.Unstructured, _ error) {
	was, _, _ := unstructured.NestedFieldNoCopy(old.Object, "spec", "suspend")
	err := retry.RetryOnConflict(conflicts, func() (err error) {
		if live, err = c.getCreated(ctx, s, r); err == nil {
			live, err = c.Patch(ctx, r, live, map[string]any{"spec": map[string]any{"suspend": was}}, c.undeleter())
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("the HelmRelease was created, but is still suspended: %w", err)
	}
	return live, nil
}

// pruneDeployer deletes a deployer, and leaves what it has deployed. A parent may lift the suspension at any time, so
// only the version that was disarmed is deleted.
func (a *Applier) pruneDeployer(ctx context.Context, r kube.Resource, s *undo.Step) error {
	return retry.RetryOnConflict(conflicts, func() error {
		live, err := a.Get(ctx, r, s.Object.Namespace, s.Object.Name)
		if live == nil {
			return err
		}
		if live.GetUID() != s.Last().UID() {
			return errReplaced
		}
		if patch := undo.Disarming(s.KeyHistory, live); patch != nil {
			if live, err = a.Patch(ctx, r, live, patch, a.reverter()); err != nil {
				return err
			}
		}
		if undo.Disarming(s.KeyHistory, live) != nil {
			return errors.New("the object was not deleted, because it can't be suspended, and its finalizer would delete all that it has deployed")
		}
		err = a.DeleteUnchanged(ctx, r, a.announce(ctx, r, live))
		if err != nil && !apierrors.IsConflict(err) && !a.DryRun() {
			return fmt.Errorf("%w. The object stays suspended, or without its finalizers", err)
		}
		return err
	})
}
