// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/registry/object/manifest"
)

// Creations and reverts have one order, Step.Stage: what a workload reads comes before the workload. A new Pod keeps
// the values that it finds when it starts, so correcting its Secret a moment later would not help.

// stagesPerOrder leaves room for the generations of owners in one order.
const stagesPerOrder = 1000

var (
	// workloadStage is that of workloads, and of all resources that have no place of their own.
	workloadStage = manifest.Order("apps", "deployments") * stagesPerOrder
	// statusStage lies between the Secrets, which a custom resource may need, and the first Pods.
	statusStage = manifest.Order("", Pods)*stagesPerOrder - stagesPerOrder/2
	// DeployerStage is that of the deployers. They come after all other creations and reverts.
	DeployerStage = 100 * stagesPerOrder
)

// stageOf returns the stage of an object that has no owners.
func (p *planner) stageOf(h *KeyHistory) int {
	if h.IsDeployer() {
		return DeployerStage
	}
	if p.precedesWorkloads(h) {
		return statusStage
	}
	return manifest.Order(h.Object.Group, h.Object.Resource) * stagesPerOrder
}

// precedesWorkloads says whether an object comes before any workload, which may be its operator. That holds for all
// custom resources of a plan that restores a status, because they may own each other.
func (p *planner) precedesWorkloads(h *KeyHistory) bool {
	return len(p.RestoreStatus) > 0 && h.IsCustom() && !h.IsDeployer()
}

// Workloads are the built-in resources whose objects have Pods.
var Workloads = []string{
	Pods, "replicationcontrollers", "deployments.apps", StatefulSets, "daemonsets.apps", "replicasets.apps", "jobs.batch", "cronjobs.batch",
}

func (h *KeyHistory) isWorkload() bool { return h.Is(Workloads...) }

// mayStartPods says whether an object is a workload, or may be one.
func (h *KeyHistory) mayStartPods() bool { return h.isWorkload() || h.IsCustom() }

// orderChange gives a revert its stage, and the owners that the plan creates for it.
func (p *planner) orderChange(c *change) {
	c.Stage = manifest.Order(c.Object.Group, c.Object.Resource) * stagesPerOrder
	if c.Stage == workloadStage && !c.isWorkload() { // a Pod may read a custom resource, too
		c.Stage--
	}
	if c.IsDeployer() {
		c.Stage = DeployerStage
	}
	for _, ref := range c.target.GetOwnerReferences() {
		if p.restoredUIDs[ref.UID] && !HasOwner(c.now, ref) {
			c.addOwner(ref.UID, p.creations[p.byUID[ref.UID].KeyHistory])
		}
	}
	for uid, isRestored := range c.InnerOwners {
		if isRestored {
			c.Stage = max(c.Stage, p.creations[p.byUID[uid].KeyHistory].Stage+1)
		}
	}
}

func (s *Step) addOwner(uid types.UID, owner *Step) {
	if s.Owners == nil {
		s.Owners = map[types.UID]*Step{}
	}
	s.Owners[uid] = owner
}

// Inputs returns the reverts that can't wait for the end of the creations, because a new workload may read their
// objects.
func (p *Plan) Inputs() []*Step {
	open := p.Open()
	if !slices.ContainsFunc(open, func(s *Step) bool { return s.Action == Create && s.mayStartPods() }) {
		return nil
	}
	return slices.DeleteFunc(open, func(s *Step) bool { return s.Action != Revert || s.Stage >= workloadStage })
}

// isInReachOf says whether two objects can refer to each other by their names alone.
func (h *KeyHistory) isInReachOf(other *KeyHistory) bool {
	return h.Object.Namespace == other.Object.Namespace || h.Object.Namespace == "" || other.Object.Namespace == ""
}
