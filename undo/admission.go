// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// Admits says whether the webhook or the policy of a step, as it is now, sees the writes of another step. A binding
// does not list the resources of its policy, so it may see any write.
func (s *Step) Admits(other *Step) bool {
	if s.Object.Group != AdmissionGroup || s.Action == Create || other.Object.Group == AdmissionGroup {
		return false
	}
	now, err := s.Now()
	if err != nil || Text(now, "spec", "policyName") != "" {
		return true
	}
	rules := items(now, "spec", "matchConstraints", "resourceRules")
	for _, webhook := range items(now, "webhooks") {
		rules = append(rules, items(&unstructured.Unstructured{Object: webhook}, "rules")...)
	}
	return slices.ContainsFunc(rules, func(rule map[string]any) bool {
		groups, _, _ := unstructured.NestedStringSlice(rule, "apiGroups")
		resources, _, _ := unstructured.NestedStringSlice(rule, "resources")
		hasGroup := slices.Contains(groups, "*") || slices.Contains(groups, other.Object.Group)
		return hasGroup && slices.ContainsFunc(resources, func(pattern string) bool {
			resource, _, _ := strings.Cut(pattern, "/")
			return resource == "*" || resource == other.Object.Resource
		})
	})
}
