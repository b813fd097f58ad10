// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package apply

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/undo"
)

// resumeRollout tells a new StatefulSet the revision of the Pods below its partition. Only its status has that. The
// controller overwrites a status that it has not seen yet. So the observed generation is reset, too: if the controller
// sets that and keeps the revision, it has seen it.
func (c *creator) resumeRollout(ctx context.Context, s *undo.Step, r kube.Resource, old *unstructured.Unstructured) error {
	if !hasPartition(old) {
		return nil
	}
	revision := undo.Text(old, "status", "currentRevision")
	if err := c.PatchStatus(ctx, r, old, map[string]any{"currentRevision": revision, "observedGeneration": 0}, "keelsonctl"); err != nil {
		return err
	}
	for deadline := time.Now().Add(c.wait); time.Now().Before(deadline); {
		live, err := c.getCreated(ctx, s, r)
		if err != nil {
			return err
		}
		if undo.Text(live, "status", "currentRevision") != revision {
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

func hasPartition(set *unstructured.Unstructured) bool {
	partition, _, _ := unstructured.NestedInt64(set.Object, "spec", "updateStrategy", "rollingUpdate", "partition")
	return partition != 0
}
