// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package apply

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/util/retry"

	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/undo"
	"keelson.io/keelson/undo/fields"
)

// This file has the steps of undo.DiskSwap that come before and after the stages. Each step can be repeated, and the
// record on the workload is written first and removed last, so an interrupted swap can be run again.

// swapper is the field manager of those steps.
const swapper = "keelsonctl-swap"

var whenScaled = []string{"spec", "persistentVolumeClaimRetentionPolicy", "whenScaled"}

// CheckSwap lets kube-apiserver check the steps that make room for the old PVCs, and notes a refusal as an obstacle.
func (a *Applier) CheckSwap(ctx context.Context, swap *undo.DiskSwap) {
	if swap == nil || len(swap.Obstacles) > 0 {
		return
	}
	dry := a.forDryRun()
	if err := cmp.Or(dry.stopForSwap(ctx, swap), dry.deleteNewClaims(ctx, swap)); err != nil {
		swap.Obstacles = append(swap.Obstacles, oneLine(err))
	}
}

// writeWithSwap makes room for the old PVCs, lets write restore them, and starts the workloads again.
func (a *Applier) writeWithSwap(ctx context.Context, plan *undo.Plan, write func()) error {
	swap := plan.DiskSwap
	if err := a.stopForSwap(ctx, swap); err != nil {
		Halt(plan.Open())
		if ctx.Err() == nil && !swap.MustFinish() && a.startAfterSwap(ctx, swap) == nil {
			return fmt.Errorf("the disks were not swapped, and the workloads run on the new disks again: %w", err)
		}
		return unfinishedSwap(err)
	}
	if err := a.deleteNewClaims(ctx, swap); err != nil {
		Halt(plan.Open())
		return unfinishedSwap(err)
	}
	write()
	for _, s := range plan.Steps {
		isOfSwap := s.ReplacesClaim || slices.Contains(swap.Secrets, s.KeyHistory) || (s.Is(undo.PVCs) && s.Action == undo.Create)
		if isOfSwap && (s.Unmet || s.Result == undo.Failed || s.IsOpen()) {
			return unfinishedSwap(fmt.Errorf("%s is not restored", s.Where()))
		}
	}
	if err := a.startAfterSwap(ctx, swap); err != nil {
		return unfinishedSwap(err)
	}
	return nil
}

func unfinishedSwap(err error) error {
	return fmt.Errorf("the swap of the disks is not finished, so its workloads may be stopped: %w. No disk was deleted. "+
		"Fix the cause, and run the command again", err)
}

// stopForSwap saves all that the swap will change, and stops the Pods.
func (a *Applier) stopForSwap(ctx context.Context, swap *undo.DiskSwap) error {
	for _, h := range swap.Workloads {
		if _, err := a.edit(ctx, h, swapper, func(live *unstructured.Unstructured) map[string]any { return recording(swap, live) }); err != nil {
			return fmt.Errorf("can't record the replicas of %s: %w", h.Where(), err)
		}
	}
	for _, h := range swap.Secrets {
		if err := a.copySecret(ctx, h); err != nil {
			return fmt.Errorf("can't keep a copy of %s: %w", h.Where(), err)
		}
	}
	for _, c := range swap.Claims {
		if err := a.retain(ctx, c.NewVolume); err != nil {
			return err
		}
	}
	for _, h := range swap.Workloads {
		if _, err := a.edit(ctx, h, swapper, stopping); err != nil {
			return fmt.Errorf("can't stop %s: %w", h.Where(), err)
		}
	}
	if a.DryRun() {
		return nil
	}
	defer a.env.Waiting("the Pods to stop")()
	return repeat(ctx, a.wait, func() error { return a.checkStopped(ctx, swap) })
}

// recording returns the patch that adds the record to a workload, or nil if an interrupted swap has done so.
func recording(swap *undo.DiskSwap, live *unstructured.Unstructured) map[string]any {
	if undo.SwapRecordOf(live) != nil {
		return nil
	}
	record := undo.SwapRecord{Volumes: map[string]string{}}
	record.Replicas, _, _ = unstructured.NestedInt64(live.Object, "spec", "replicas")
	for _, c := range swap.Claims {
		if c.Object.Namespace == live.GetNamespace() {
			record.Volumes[c.Object.Name] = c.NewVolume
		}
	}
	if policy := undo.Text(live, whenScaled...); policy == "Delete" {
		record.WhenScaled = policy
	}
	for _, e := range fields.Entries(live) {
		if e.Operation == string(metav1.ManagedFieldsOperationApply) && e.Fields["f:spec"]["f:replicas"] != nil {
			record.Appliers = append(record.Appliers, e.Manager)
		}
	}
	text, _ := json.Marshal(record) // it has only numbers and strings
	return metadata("annotations", map[string]any{undo.SwapAnnotation: string(text)})
}

// stopping returns the patch that scales a workload to zero. A StatefulSet must not delete its other PVCs then.
func stopping(live *unstructured.Unstructured) map[string]any {
	patch := map[string]any{"spec": map[string]any{"replicas": int64(0)}}
	if undo.Text(live, whenScaled...) == "Delete" {
		_ = unstructured.SetNestedField(patch, "Retain", whenScaled...) // the path has only maps
	}
	return patch
}

// copySecret keeps the data of a Secret in another one, without the marks by which a deployer would delete the copy.
func (a *Applier) copySecret(ctx context.Context, h *undo.KeyHistory) error {
	secret, err := a.objects.Load(h, h.Last())
	if err != nil {
		return err
	}
	r, err := a.Resource(ctx, secret.GroupVersionKind())
	if err != nil {
		return err
	}
	saved := &unstructured.Unstructured{Object: map[string]any{"data": secret.Object["data"]}}
	saved.SetGroupVersionKind(secret.GroupVersionKind())
	saved.SetNamespace(secret.GetNamespace())
	saved.SetName(undo.CopyName(h))
	if _, err = a.Create(ctx, r, saved, undo.ManagerOfUndo(swapper, a.name)); apierrors.IsAlreadyExists(err) {
		return nil
	}
	return err
}

// retain keeps the disk of a PV when its PVC is deleted. The name is empty for a PVC that is not bound.
func (a *Applier) retain(ctx context.Context, name string) error {
	if name == "" {
		return nil
	}
	r, err := a.Resource(ctx, undo.PVKind)
	if err != nil {
		return err
	}
	err = retry.RetryOnConflict(conflicts, func() error {
		volume, err := a.Get(ctx, r, "", name)
		if volume == nil || undo.IsRetained(volume) {
			return err
		}
		patch := map[string]any{"spec": map[string]any{"persistentVolumeReclaimPolicy": "Retain"}}
		if volume, err = a.Patch(ctx, r, volume, patch, undo.ManagerOfUndo(swapper, a.name)); err == nil && !undo.IsRetained(volume) {
			return errors.New("kube-apiserver has stored another reclaim policy")
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("can't retain the new PV %s: %w", name, err)
	}
	return nil
}

// checkStopped returns an error while a Pod uses one of the swap's PVCs.
func (a *Applier) checkStopped(ctx context.Context, swap *undo.DiskSwap) error {
	pods := map[string][]unstructured.Unstructured{} // by namespace
	for _, c := range swap.Claims {
		namespace := c.Object.Namespace
		if _, isListed := pods[namespace]; !isListed {
			var err error
			if pods[namespace], err = a.List(ctx, kube.Resource{Version: "v1", Resource: undo.Pods, Namespaced: true}, namespace); err != nil {
				return err
			}
		}
		for _, pod := range pods[namespace] {
			if undo.Holds(&pod, c.ID()) {
				return fmt.Errorf("the Pod %s still uses %s after %v. If it stops slowly, pass a longer --wait", pod.GetName(), c.Where(), a.wait)
			}
		}
	}
	return nil
}

// deleteNewClaims deletes the new PVCs, and waits until they are gone.
func (a *Applier) deleteNewClaims(ctx context.Context, swap *undo.DiskSwap) error {
	r, err := a.Resource(ctx, undo.PVCKind)
	if err != nil {
		return err
	}
	for _, c := range swap.Claims {
		if err := retry.RetryOnConflict(conflicts, func() error { return a.deleteNewClaim(ctx, r, c) }); err != nil {
			return fmt.Errorf("can't delete the new %s: %w", c.Where(), err)
		}
	}
	if a.DryRun() {
		return nil
	}
	return repeat(ctx, a.wait, func() error {
		for _, c := range swap.Claims {
			if live, err := a.Get(ctx, r, c.Object.Namespace, c.Object.Name); err != nil || live != nil {
				return cmp.Or(err, fmt.Errorf("the new %s still exists after %v", c.Where(), a.wait))
			}
		}
		return nil
	})
}

// deleteNewClaim deletes only the version of a PVC whose PV it has seen retained. The PVC may have been bound since the
// plan was made.
func (a *Applier) deleteNewClaim(ctx context.Context, r kube.Resource, c *undo.SwappedClaim) error {
	live, err := a.Get(ctx, r, c.Object.Namespace, c.Object.Name)
	if live == nil {
		return err
	}
	if live.GetUID() != c.Last().UID() {
		return errReplaced
	}
	if err := a.retain(ctx, undo.Text(live, "spec", "volumeName")); err != nil || live.GetDeletionTimestamp() != nil {
		return err
	}
	return a.DeleteUnchanged(ctx, r, a.announce(ctx, r, live))
}

// startAfterSwap gives the workloads what their records say, and removes the records in the same write.
func (a *Applier) startAfterSwap(ctx context.Context, swap *undo.DiskSwap) error {
	for _, h := range swap.Workloads {
		var record *undo.SwapRecord
		_, err := a.edit(ctx, h, swapper, func(live *unstructured.Unstructured) map[string]any {
			record = undo.SwapRecordOf(live)
			return starting(record)
		})
		if err == nil && record != nil {
			_, err = a.edit(ctx, h, swapper, func(live *unstructured.Unstructured) map[string]any { return a.givingBack(live, record) })
		}
		if err != nil {
			return fmt.Errorf("can't start %s: %w", h.Where(), err)
		}
	}
	return nil
}

// givingBack returns the patch that gives the replicas back to the managers that had applied them, or nil. Their next
// server-side apply of another number would otherwise end in a conflict.
func (a *Applier) givingBack(live *unstructured.Unstructured, record *undo.SwapRecord) map[string]any {
	var then []metav1.ManagedFieldsEntry
	for _, manager := range record.Appliers {
		entry := metav1.ManagedFieldsEntry{Manager: manager, Operation: metav1.ManagedFieldsOperationApply, APIVersion: live.GetAPIVersion()}
		then = append(then, withFields(entry, `{"f:spec":{"f:replicas":{},"f:persistentVolumeClaimRetentionPolicy":{"f:whenScaled":{}}}}`))
	}
	entries, moved, err := fields.GiveBack(live.GetManagedFields(), then, undo.ManagerOfUndo(swapper, a.name))
	if !moved || err != nil {
		return nil
	}
	return metadata("managedFields", entries)
}

// starting returns the patch that ends the swap for a workload, or nil if the workload has no record.
func starting(record *undo.SwapRecord) map[string]any {
	if record == nil {
		return nil
	}
	patch := metadata("annotations", map[string]any{undo.SwapAnnotation: nil})
	patch["spec"] = map[string]any{"replicas": record.Replicas}
	if record.WhenScaled != "" {
		_ = unstructured.SetNestedField(patch, record.WhenScaled, whenScaled...) // the path has only maps
	}
	return patch
}
