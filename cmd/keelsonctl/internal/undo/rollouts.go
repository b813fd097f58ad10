// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"context"
	"errors"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/cmd/keelsonctl/internal/undo/internal/kube"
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
// controller overwrites a status that it has not seen, so the field is set until it stays.
func (c *creator) resumeRollout(ctx context.Context, i *item, r kube.Resource, old *unstructured.Unstructured) error {
	const tries, settling = 10, 300 * time.Millisecond
	revision := text(old, "status", "currentRevision")
	for range tries {
		if err := c.PatchStatus(ctx, r, old, map[string]any{"currentRevision": revision}, "keelsonctl"); err != nil {
			return err
		}
		if err := pause(ctx, settling); err != nil {
			return err
		}
		live, err := c.getCreated(ctx, i, r)
		if err != nil {
			return err
		}
		if text(live, "status", "currentRevision") == revision || !isPartitioned(live) {
			return nil
		}
	}
	return errors.New("its controller does not keep the old revision: Pods below the partition get the new template when they are replaced")
}

func isPartitioned(o *unstructured.Unstructured) bool {
	partition, _, _ := unstructured.NestedInt64(o.Object, "spec", "updateStrategy", "rollingUpdate", "partition")
	return partition > 0
}
