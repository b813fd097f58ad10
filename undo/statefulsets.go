// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"math"
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/internal/cmdline"
)

// This file has the advice for the two cases in which a StatefulSet works against an undo.

// podsOf returns the Pods of a workload. One that can't be read gets no advice.
func (p *planner) podsOf(owner *KeyHistory) (pods []*unstructured.Unstructured) {
	for _, h := range p.existing.byOwner[owner.Last().uid] {
		if pod, err := p.Load(h, h.Last()); err == nil && h.Is(Pods) {
			pods = append(pods, pod)
		}
	}
	return pods
}

// Holds says whether a Pod uses a PVC.
func Holds(pod *unstructured.Unstructured, pvc ID) bool {
	return edgesOf(ID{Pods, pod.GetNamespace(), pod.GetName()}.absent(), pod).has(pvc)
}

// deletedPVCs returns the deleted PVCs that some Pods still hold.
func (p *planner) deletedPVCs(pods ...*unstructured.Unstructured) (held []*KeyHistory) {
	for _, h := range p.existing.all {
		holds := func(pod *unstructured.Unstructured) bool { return Holds(pod, h.ID()) }
		if h.IsPending() && h.Is(PVCs) && slices.ContainsFunc(pods, holds) {
			held = append(held, h)
		}
	}
	return held
}

// notesOnHeldPVCs says how a StatefulSet lets go of its deleted PVCs without making new, empty ones.
func (p *planner) notesOnHeldPVCs() (notes []string) {
	if !slices.ContainsFunc(p.plan.Pending(), func(s *Step) bool { return s.Is(PVCs) }) {
		return nil
	}
	for _, h := range p.existing.all {
		if !h.Is(StatefulSets) || h.IsPending() {
			continue
		}
		held := p.deletedPVCs(p.podsOf(h)...)
		isInPlan := slices.ContainsFunc(held, func(pvc *KeyHistory) bool { return p.selected[pvc] != nil })
		if set, err := p.Load(h, h.Last()); err == nil && isInPlan {
			notes = append(notes, p.adviseOnHeldPVCs(set, held)...)
		}
	}
	return notes
}

// adviseOnHeldPVCs covers all deleted PVCs of a StatefulSet, also those outside the plan: they all go with the Pods.
func (p *planner) adviseOnHeldPVCs(set *unstructured.Unstructured, held []*KeyHistory) []string {
	replicas, _, _ := unstructured.NestedInt64(set.Object, "spec", "replicas")
	if replicas == 0 { // the user has followed the advice, and the Pods are ending
		return nil
	}
	var volumes []string
	pvcs := Scope{Namespace: set.GetNamespace()}
	since := int64(math.MaxInt64)
	for _, h := range held {
		pvcs.Targets = append(pvcs.Targets, Target{"pvc", h.Object.Name})
		pvc, _ := p.Load(h, h.Last()) // Text takes nil
		if volume := Text(pvc, "spec", "volumeName"); volume != "" {
			volumes = append(volumes, volume)
		}
		since = min(since, p.deletionBegan(h)-1)
	}
	object := cmdline.Quote("statefulset/"+set.GetName()) + " -n " + cmdline.Quote(set.GetNamespace())
	down := []string{"    " + p.Commands.Kubectl("scale %s --replicas=0", object)}
	up := []string{"    " + p.Commands.Kubectl("scale %s --replicas=%d", object, replicas)}
	if Text(set, "spec", "persistentVolumeClaimRetentionPolicy", "whenScaled") == "Delete" { // its other PVCs would go
		const policy = `patch %s -p '{"spec":{"persistentVolumeClaimRetentionPolicy":{"whenScaled":%q}}}'`
		down = slices.Insert(down, 0, "    "+p.Commands.Kubectl(policy, object, "Retain"))
		up = append(up, "    "+p.Commands.Kubectl(policy, object, "Delete"))
	}
	if len(volumes) > 0 {
		down = slices.Insert(down, 0, "    "+p.Commands.Retain(volumes...))
	}
	lines := []string{
		"Scale " + object + " to 0 first. Don't delete its Pods, because a new Pod would get a new PVC with an empty disk.",
		"  Pause any operator, autoscaler or GitOps tool that would scale it up again. Then run:",
	}
	lines = append(lines, down...)
	lines = append(lines,
		// After a dry run, the next step would make empty PVCs.
		"    "+p.Commands.undo(pvcs, "--apply", pvcs.pointFlag(since)),
		"  Only after that has succeeded, run:")
	return append(lines, up...)
}

// deletionBegan returns the revision of the deletion that is to be undone for an object that is being deleted.
func (p *planner) deletionBegan(h *KeyHistory) int64 {
	if d := p.selected[h]; d != nil {
		return d.start().Revision
	}
	return h.Last().Revision
}

// noteStuckPods names the Pods that keep a template which is undone. The controller waits for ever for a Pod that is
// not ready, unless it updates them in parallel.
func (p *planner) noteStuckPods(s *Step, wanted *unstructured.Unstructured) {
	if Text(wanted, "spec", "podManagementPolicy") == "Parallel" && Text(wanted, "spec", "updateStrategy", "type") != "OnDelete" {
		return
	}
	var stuck []string
	for _, pod := range p.podsOf(s.KeyHistory) {
		isBroken := trueCondition(pod, "Ready") == nil && pod.GetDeletionTimestamp() == nil
		if isBroken && p.hasOtherTemplate(s, pod, wanted) && len(p.deletedPVCs(pod)) == 0 {
			stuck = append(stuck, cmdline.Quote(pod.GetName()))
		}
	}
	if len(stuck) > 0 {
		s.Unmet = true
		s.Note("Kubernetes will not replace these Pods automatically, because they are not ready: " + Few(stuck))
		// kubectl might wait for the end of the new Pod, which has the same name.
		s.Afterwards = p.Commands.Kubectl("delete pod %s -n %s --wait=false", strings.Join(stuck, " "), cmdline.Quote(s.Object.Namespace))
	}
}

// hasOtherTemplate says whether a Pod was made from a template that its StatefulSet got after the point in time, and
// that is not the wanted one. The status has the hash of a template once the controller has seen it.
func (p *planner) hasOtherTemplate(s *Step, pod, wanted *unstructured.Unstructured) bool {
	template := func(set *unstructured.Unstructured) any {
		value, _, _ := unstructured.NestedFieldNoCopy(set.Object, "spec", "template")
		return value
	}
	for _, v := range s.present() {
		set, err := p.Load(s.KeyHistory, v)
		if err != nil || v.Revision <= s.Then {
			continue
		}
		observed, _, _ := unstructured.NestedInt64(set.Object, "status", "observedGeneration")
		if observed == set.GetGeneration() && Text(set, "status", "updateRevision") == pod.GetLabels()["controller-revision-hash"] {
			return !reflect.DeepEqual(template(set), template(wanted))
		}
	}
	return false
}
