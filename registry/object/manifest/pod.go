// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// cleanPod removes what the cluster has added to a Pod, and would refuse or misread in a new one.
func cleanPod(o *unstructured.Unstructured) {
	spec, _ := o.Object["spec"].(map[string]any)
	delete(spec, "ephemeralContainers")
	// The scheduler and admission leave no managed fields. Admission refuses other values than it would set today.
	added := []string{"nodeName", "priority", "overhead"}
	if len(managedFields(o)) > 0 { // otherwise nothing tells a default class from one that the author has chosen
		added = append(added, "priorityClassName", "preemptionPolicy")
	}
	for _, field := range added {
		if !slices.ContainsFunc(managedFields(o), func(e map[string]any) bool {
			_, written, _ := unstructured.NestedFieldNoCopy(e, "fieldsV1", "f:spec", "f:"+field)
			return written
		}) {
			delete(spec, field)
		}
	}
	unmerge(spec["topologySpreadConstraints"])
	unmerge(spec["affinity"])
}

// unmerge removes the expressions that kube-apiserver has appended to the selectors below a value, one for each of the
// matchLabelKeys and mismatchLabelKeys. It refuses a Pod that has both.
func unmerge(value any) {
	switch v := value.(type) {
	case []any:
		for _, element := range v {
			unmerge(element)
		}
	case map[string]any:
		for _, field := range v {
			unmerge(field)
		}
		selector, _ := v["labelSelector"].(map[string]any)
		for field, operator := range map[string]string{"matchLabelKeys": "In", "mismatchLabelKeys": "NotIn"} {
			keys, _ := v[field].([]any)
			for _, key := range keys {
				dropExpression(selector, key, operator)
			}
		}
	}
}

// dropExpression removes the last expression of a selector that compares a key with one value.
func dropExpression(selector map[string]any, key any, operator string) {
	all, _ := selector["matchExpressions"].([]any)
	name, _ := key.(string)
	for i, element := range slices.Backward(all) {
		e, _ := element.(map[string]any)
		if values, _ := e["values"].([]any); e["key"] == name && e["operator"] == operator && len(values) == 1 {
			selector["matchExpressions"] = slices.Delete(all, i, i+1)
			if len(all) == 1 {
				delete(selector, "matchExpressions")
			}
			return
		}
	}
}
