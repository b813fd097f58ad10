// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package apply

import (
	"context"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/undo"
)

// The history service confines most users to one namespace. This file finds the steps that need an administrator before
// the first write.

// Lives implements Finder.
func (a *Applier) Lives(owner types.UID) bool { return slices.Contains(a.objects.LivingOwners, owner) }

// findFacts returns a PV or a CRD, or nil. If a confined user may not get it, the facts of the plan take its place.
func (a *Applier) findFacts(ctx context.Context, kind schema.GroupVersionKind, name string) (*unstructured.Unstructured, error) {
	o, err := a.Find(ctx, kind, "", name)
	if !a.scope.IsConfined || !apierrors.IsForbidden(err) {
		return o, err
	}
	for _, h := range a.objects.Related {
		if h.Object.Name == name && h.Is(resourceOfFacts[kind]) && !h.Last().Deleted {
			return a.objects.Load(h, h.Last())
		}
	}
	return nil, nil
}

var resourceOfFacts = map[schema.GroupVersionKind]string{undo.PVKind: undo.PVs, undo.CRDKind: undo.CRDs}

// isRefusedByRBAC tells a missing right from a refusal by admission control, which has the same code.
func isRefusedByRBAC(err error) bool {
	return apierrors.IsForbidden(err) && strings.Contains(strings.ToLower(err.Error()), `is forbidden: user "`)
}

// CheckRights is the dry run of a plan that only creates, and otherwise needs none. It finds the steps that need an
// administrator. RBAC treats most objects of a resource alike, so the others are only tried after a refusal.
func (a *Applier) CheckRights(ctx context.Context, plan *undo.Plan) {
	var samples, others []*undo.Step
	hasSample := map[string]bool{}
	for _, s := range plan.Open() {
		isOrdinary := needsOnlyCreate(s)
		if isOrdinary && hasSample[s.Resource()] {
			others = append(others, s)
			continue
		}
		samples = append(samples, s)
		hasSample[s.Resource()] = hasSample[s.Resource()] || isOrdinary
	}
	ignoreOtherErrors := func(*DryRunStep, error) error { return nil }
	a.dryRun(ctx, plan, samples, ignoreOtherErrors)
	if len(plan.ForAdministrator()) > 0 {
		a.dryRun(ctx, plan, others, ignoreOtherErrors)
	}
}

// needsOnlyCreate says that a step needs no right to another object, to a status, or to what a role grants.
func needsOnlyCreate(s *undo.Step) bool {
	reachesOthers := s.Base.HasOwners() || len(s.InnerOwners) > 0 || s.Is(undo.PVCs)
	writesStatus := s.RestoresStatus || s.Rolling
	return s.Last().Deleted && !reachesOthers && !writesStatus && s.Object.Group != undo.RBACGroup
}

// checkStatusRight returns an error if RBAC would refuse the status of an object that a dry run has not created.
func (c *creator) checkStatusRight(ctx context.Context, s *undo.Step, r kube.Resource, old *unstructured.Unstructured) error {
	writesStatus := (s.RestoresStatus && r.Status) || (s.Rolling && s.Is(undo.StatefulSets) && hasPartition(old))
	if !c.scope.IsConfined || !writesStatus || s.Result != undo.Created {
		return nil
	}
	if err := c.PatchStatus(ctx, r, old, map[string]any{}, c.undeleter()); isRefusedByRBAC(err) {
		return err
	}
	return nil
}
