// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import "k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

// A controller makes dependents only from the newest template. So a workload whose rollout was not finished, such as a
// canary, would come back fully rolled out. Its dependents come back before it, and its controller adopts them.

// isRolling says whether a workload had dependents of an older template.
func isRolling(h *KeyHistory, o *unstructured.Unstructured) bool {
	count := func(name string) int64 {
		n, _, _ := unstructured.NestedInt64(o.Object, "status", name)
		return n
	}
	switch h.Resource() {
	case "deployments.apps":
		paused, _, _ := unstructured.NestedBool(o.Object, "spec", "paused")
		return paused || count("updatedReplicas") < count("replicas")
	case "daemonsets.apps":
		return count("updatedNumberScheduled") < count("currentNumberScheduled")
	case StatefulSets:
		return Text(o, "status", "currentRevision") != Text(o, "status", "updateRevision") && count("updatedReplicas") < count("replicas")
	}
	return false
}

// carriesRollout says whether an object comes back for the sake of its controller's rollout. controller may be nil.
func (p *planner) carriesRollout(c *creation, controller *Step) bool {
	if controller == nil || !controller.Rolling || !controller.IsOpen() {
		return false
	}
	if !c.Is(Pods, "replicasets.apps", "controllerrevisions.apps") || c.IsPending() {
		return false
	}
	if controller.isEarlier && p.isYounger(c.deletion) { // it may be of the template that is undone
		return false
	}
	// An earlier run may have been interrupted.
	return !p.selected[controller.KeyHistory].existsAgain() || c.existsAgain()
}
