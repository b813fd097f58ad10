// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
)

// This file compares what two versions of a role allow.

// permission is one verb on one resource or URL. An empty name stands for all objects.
type permission struct{ verb, group, resource, name, url string }

// permissionsOf returns all that the rules of a role list.
func permissionsOf(role *unstructured.Unstructured) (all []permission) {
	for _, rule := range items(role, "rules") {
		list := func(field string) []string {
			values, _, _ := unstructured.NestedStringSlice(rule, field)
			return values
		}
		names := list("resourceNames")
		if len(names) == 0 {
			names = []string{""}
		}
		for _, verb := range list("verbs") {
			for _, url := range list("nonResourceURLs") {
				all = append(all, permission{verb: verb, url: url})
			}
			for _, group := range list("apiGroups") {
				for _, resource := range list("resources") {
					for _, name := range names {
						all = append(all, permission{verb: verb, group: group, resource: resource, name: name})
					}
				}
			}
		}
	}
	return all
}

// covers says whether a permission allows all that another one does.
func (p permission) covers(other permission) bool {
	matches := func(pattern, value string) bool { return pattern == "*" || pattern == value }
	if !matches(p.verb, other.verb) {
		return false
	}
	if other.url != "" {
		prefix, isPattern := strings.CutSuffix(p.url, "*")
		return p.url == other.url || (isPattern && strings.HasPrefix(other.url, prefix))
	}
	_, subresource, _ := strings.Cut(other.resource, "/")
	hasResource := matches(p.resource, other.resource) || p.resource == "*/"+subresource
	hasName := p.name == "" || p.name == other.name
	return matches(p.group, other.group) && hasResource && hasName
}

// gainOfRules names what only the second of two roles allows.
func gainOfRules(before, after *unstructured.Unstructured) string {
	had := permissionsOf(before)
	var gained []string
	for _, p := range permissionsOf(after) {
		if !slices.ContainsFunc(had, func(old permission) bool { return old.covers(p) }) {
			gained = append(gained, p.verb+" "+p.resource+p.url)
		}
	}
	return Few(slices.Compact(gained))
}

func selectorsOf(role *unstructured.Unstructured) []map[string]any {
	return items(role, "aggregationRule", "clusterRoleSelectors")
}

// aggregates says whether a ClusterRole selects another one.
func aggregates(role, part *unstructured.Unstructured) bool {
	return slices.ContainsFunc(selectorsOf(role), func(fields map[string]any) bool {
		var stored metav1.LabelSelector
		if runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &stored) != nil {
			return false // kube-apiserver has validated it
		}
		selector, err := metav1.LabelSelectorAsSelector(&stored)
		return err == nil && selector.Matches(labels.Set(part.GetLabels()))
	})
}
