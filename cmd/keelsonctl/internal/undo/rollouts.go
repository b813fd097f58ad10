// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/cmd/keelsonctl/internal/kube"
)

// A controller makes dependents only from the newest template. So a workload whose rollout was not finished, such as a
// canary, would come back fully rolled out. Its dependents come back before it, and its controller adopts them.

const statefulSets = "statefulsets.apps"

// isRolling says whether a workload had dependents of an older template.
func isRolling(l *life, o *unstructured.Unstructured) bool {
	count := func(name string) int64 {
		n, _, _ := unstructured.NestedInt64(o.Object, "status", name)
		return n
	}
	switch l.resource() {
	case "deployments.apps":
		paused, _, _ := unstructured.NestedBool(o.Object, "spec", "paused")
		return paused || count("updatedReplicas") < count("replicas")
	case "daemonsets.apps":
		return count("updatedNumberScheduled") < count("currentNumberScheduled")
	case statefulSets:
		return text(o, "status", "currentRevision") != text(o, "status", "updateRevision") && count("updatedReplicas") < count("replicas")
	}
	return false
}

// carriesRollout says whether an object comes back for the sake of its controller's rollout.
func (i *item) carriesRollout(controller *item) bool {
	if controller == nil || !controller.rolling || controller.result != "" || !i.is("pods", "replicasets.apps", "controllerrevisions.apps") {
		return false
	}
	return !controller.existsAgain() || i.existsAgain() // an earlier run may have been interrupted
}

// resumeRollout tells a new StatefulSet the revision of the Pods below its partition. Only its status has that. The
// controller overwrites a status that it has not seen yet. So the observed generation is reset, too: if the controller
// sets that and keeps the revision, it has seen it.
func (c *creator) resumeRollout(ctx context.Context, i *item, r kube.Resource, old *unstructured.Unstructured) error {
	if partition, _, _ := unstructured.NestedInt64(old.Object, "spec", "updateStrategy", "rollingUpdate", "partition"); partition == 0 {
		return nil
	}
	revision := text(old, "status", "currentRevision")
	if err := c.PatchStatus(ctx, r, old, map[string]any{"currentRevision": revision, "observedGeneration": 0}, "keelsonctl"); err != nil {
		return err
	}
	for deadline := time.Now().Add(c.wait); time.Now().Before(deadline); {
		live, err := c.getCreated(ctx, i, r)
		if err != nil {
			return err
		}
		if text(live, "status", "currentRevision") != revision {
			return errAgain
		}
		if observed, _, _ := unstructured.NestedInt64(live.Object, "status", "observedGeneration"); observed > 0 {
			return nil
		}
		if err := pause(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
	return nil // a controller that starts later finds the revision
}
