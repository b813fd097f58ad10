// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package render

import (
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/registry/object/manifest"
)

// "kubectl apply" keeps a copy of the whole manifest in an annotation. That copy repeats each change in one long line,
// so people see it only if nothing else differs.

const lastAppliedPath = "metadata.annotations[" + corev1.LastAppliedConfigAnnotation + "]"

// withoutLastApplied returns an object, which may be nil, without the annotation. Both share their other fields.
func withoutLastApplied(o *unstructured.Unstructured) *unstructured.Unstructured {
	if o == nil {
		return nil
	}
	metadata, _ := o.Object["metadata"].(map[string]any)
	annotations, _ := metadata["annotations"].(map[string]any)
	if _, has := annotations[corev1.LastAppliedConfigAnnotation]; !has {
		return o
	}
	annotations = maps.Clone(annotations)
	delete(annotations, corev1.LastAppliedConfigAnnotation)
	metadata = maps.Clone(metadata)
	metadata["annotations"] = annotations
	if len(annotations) == 0 {
		delete(metadata, "annotations")
	}
	object := maps.Clone(o.Object)
	object["metadata"] = metadata
	return &unstructured.Unstructured{Object: object}
}

// Changes is manifest.Changes for people: it returns what Fields makes of the changed fields.
func Changes(before, after *unstructured.Unstructured) []string {
	// The first "kubectl apply" may add all of metadata.annotations, which is then a single path.
	paths := manifest.Changes(withoutLastApplied(before), withoutLastApplied(after))
	if len(paths) == 0 {
		paths = manifest.Changes(before, after)
	}
	return Fields(paths)
}

// Fields returns the paths of changed fields for people. A controller's report about an object counts as one field.
func Fields(paths []string) (fields []string) {
	for _, path := range paths {
		if strings.HasPrefix(path, "status.") {
			path = "status"
		}
		if path != lastAppliedPath || len(paths) == 1 {
			fields = append(fields, cli.Printable(path))
		}
	}
	return slices.Compact(fields)
}
