// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package apply

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/undo"
	"keelson.io/keelson/undo/fields"
)

// This file has what only a Pod without a controller needs.

// containerLists are the fields of a Pod's spec that have containers.
var containerLists = []string{"initContainers", "containers"}

// listIn returns the elements of a list in a Pod's spec. They are no copies.
func listIn(pod *unstructured.Unstructured, field string) (all []map[string]any) {
	value, _, _ := unstructured.NestedFieldNoCopy(pod.Object, "spec", field)
	elements, _ := value.([]any)
	for _, element := range elements {
		if item, ok := element.(map[string]any); ok {
			all = append(all, item)
		}
	}
	return all
}

// isDeclared says whether a manager has written the element with some name, in a list of a Pod's spec. Admission leaves
// no managed fields.
func isDeclared(pod *unstructured.Unstructured, field string, name any) bool {
	key := fmt.Sprintf(`k:{"name":%q}`, name)
	entries := fields.Entries(pod)
	return len(entries) == 0 || slices.ContainsFunc(entries, func(e fields.Entry) bool {
		_, has := e.Fields["f:spec"]["f:"+field][key]
		return has
	})
}

// injectedIn returns the names of the containers that admission has added to a Pod.
func injectedIn(pod *unstructured.Unstructured) (names []string) {
	for _, field := range containerLists {
		for _, container := range listIn(pod, field) {
			if !isDeclared(pod, field, container["name"]) {
				names = append(names, fmt.Sprint(container["name"]))
			}
		}
	}
	return names
}

// withoutInjected returns a copy of a Pod without the containers that admission has added to the old one, and without
// the volumes that only these containers have used.
func withoutInjected(pod, old *unstructured.Unstructured) *unstructured.Unstructured {
	pod = pod.DeepCopy()
	isMounted := map[any]bool{}
	for _, field := range append(slices.Clone(containerLists), "volumes") {
		var kept []any
		for _, element := range listIn(pod, field) {
			if !isDeclared(old, field, element["name"]) && (field != "volumes" || !isMounted[element["name"]]) {
				continue
			}
			kept = append(kept, element)
			mounts, _ := element["volumeMounts"].([]any)
			for _, mount := range mounts {
				named, _ := mount.(map[string]any)
				isMounted[named["name"]] = true
			}
		}
		_ = unstructured.SetNestedSlice(pod.Object, kept, "spec", field) // a Pod has a spec
	}
	return pod
}

// createWithoutInjected creates a Pod that was refused with its injected containers. Some webhooks add theirs without
// looking whether they are there already.
func (c *creator) createWithoutInjected(ctx context.Context, s *undo.Step, r kube.Resource, old, o *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	live, err := c.Create(ctx, r, withoutInjected(o, old), c.undeleter())
	if err != nil {
		return nil, err
	}
	s.Result = undo.Created
	s.Note("it was rejected with its injected containers, so these are left to admission control: " + undo.Few(injectedIn(old)))
	return live, c.noteResponse(s, withoutInjected(old, old), live)
}

// copyResources gives a Pod and its containers the resources that they have in another version, and says whether that
// has changed anything.
func copyResources(pod, from *unstructured.Unstructured) (changed bool) {
	copyFields := func(to, source map[string]any) {
		for _, field := range []string{"resources", "resizePolicy"} {
			changed = changed || !reflect.DeepEqual(to[field], source[field])
			delete(to, field)
			if value, has := source[field]; has {
				to[field] = runtime.DeepCopyJSONValue(value)
			}
		}
	}
	spec, _ := pod.Object["spec"].(map[string]any)
	sourceSpec, _ := from.Object["spec"].(map[string]any)
	copyFields(spec, sourceSpec)
	for _, field := range containerLists {
		for _, container := range listIn(pod, field) {
			for _, source := range listIn(from, field) {
				if source["name"] == container["name"] {
					copyFields(container, source)
				}
			}
		}
	}
	return changed
}

// resize gives a Pod the resources of a target, which only the subresource resize can do. It comes before the Pod's
// other changes, because it is refused more often. resize returns the stored Pod, and makes the target fit that Pod.
func (a *Applier) resize(ctx context.Context, r kube.Resource, now, target *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	request := now.DeepCopy()
	if !copyResources(request, target) {
		return now, nil
	}
	resized, err := a.Resize(ctx, r, request, a.reverter())
	if err != nil {
		return nil, err
	}
	if !a.DryRun() {
		now = resized
	}
	copyResources(target, now)
	target.SetResourceVersion(now.GetResourceVersion())
	return now, nil
}
