// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// This file tells from RBAC whether a plan may start the controller of a custom resource in another namespace. To
// finish a deletion, that controller must be allowed to remove its finalizer.

// RightsAreas returns what a plan needs for that, once the pending deletions have been read.
func (objects *Objects) RightsAreas() map[Area]bool {
	areas := map[Area]bool{}
	for _, histories := range []map[string]*KeyHistory{objects.Histories, objects.Related} {
		for _, h := range histories {
			if !h.IsCustom() || !objects.WaitsForProgram(h) {
				continue
			}
			areas[Area{Resource: clusterRoles}] = true
			areas[Area{Resource: clusterRoleBindings}] = true
			if namespace := h.Object.Namespace; namespace != "" {
				areas[Area{Namespace: namespace, Resource: roles}] = true
				areas[Area{Namespace: namespace, Resource: roleBindings}] = true
			}
		}
	}
	return areas
}

// mayStartControllerOf says whether a step may start a program that is allowed to change an object. If the cluster has
// no RBAC or it can't be read, any workload may be that program, except for a deployer, whose controllers are known.
func (p *planner) mayStartControllerOf(h *KeyHistory, starts []*Step) bool {
	bindings := p.bindingsAfterPlan(h.Object.Namespace)
	hasRBAC := slices.ContainsFunc(p.existing.all, func(one *KeyHistory) bool { return one.Is(clusterRoleBindings) })
	isRead := p.hasRead(clusterRoles, "") && p.hasRead(roles, h.Object.Namespace) && p.hasRead(roleBindings, h.Object.Namespace)
	if !hasRBAC || !isRead {
		return !h.IsDeployer() || slices.ContainsFunc(starts, isPartOfGitOps)
	}
	for id, binding := range bindings {
		if !p.allowsChange(roleOf(binding), h) {
			continue
		}
		isStarted := func(s *Step) bool { return s.ID() == id || p.runsAsSubjectOf(s, binding) }
		if slices.ContainsFunc(starts, isStarted) {
			return true
		}
	}
	return false
}

// isPartOfGitOps says whether an object has the label with which Flux and Argo CD install themselves.
func isPartOfGitOps(s *Step) bool {
	wanted, _ := s.Wanted() // Text takes nil, and the write reports the error
	return slices.Contains([]string{"flux", "argocd"}, Text(wanted, "metadata", "labels", "app.kubernetes.io/part-of"))
}

// objectAfterPlan returns nil if an object is not known to exist after the plan.
func (p *planner) objectAfterPlan(id ID) *unstructured.Unstructured {
	s := p.steps[id]
	now := p.existing.byID[id]
	var o *unstructured.Unstructured // the write reports an error
	if s.takesEffect() && (s.Action != Create || now == nil) {
		o, _ = s.Wanted()
	} else if now != nil {
		o, _ = p.Load(now, now.Last())
	}
	return o
}

// bindingsAfterPlan returns the bindings that hold in a namespace after the plan.
func (p *planner) bindingsAfterPlan(namespace string) map[ID]*unstructured.Unstructured {
	bindings := map[ID]*unstructured.Unstructured{}
	for _, h := range p.known {
		if !h.Is(clusterRoleBindings) && (!h.Is(roleBindings) || h.Object.Namespace != namespace) {
			continue
		}
		if binding := p.objectAfterPlan(h.ID()); binding != nil {
			bindings[h.ID()] = binding
		}
	}
	return bindings
}

// allowsChange says whether a role lets its subjects update or patch an object after the plan.
func (p *planner) allowsChange(role ID, h *KeyHistory) bool {
	o := p.objectAfterPlan(role)
	return o != nil && slices.ContainsFunc(permissionsOf(o), func(has permission) bool {
		return slices.ContainsFunc([]string{"update", "patch"}, func(verb string) bool {
			return has.covers(permission{verb: verb, group: h.Object.Group, resource: h.Object.Resource, name: h.Object.Name})
		})
	})
}

// runsAsSubjectOf says whether a binding applies to the Pods of a step's workload.
func (p *planner) runsAsSubjectOf(s *Step, binding *unstructured.Unstructured) bool {
	e := p.edgesAfter(s.KeyHistory, s)
	if e == nil || !s.isWorkload() {
		return false
	}
	groups := []string{"system:authenticated", "system:serviceaccounts", "system:serviceaccounts:" + s.Object.Namespace}
	return slices.ContainsFunc(items(binding, "subjects"), func(subject map[string]any) bool {
		name, _ := subject["name"].(string)
		return e.has(accountOf(binding, subject)) || (subject["kind"] == "Group" && slices.Contains(groups, name))
	})
}

// accountOf returns the ServiceAccount that a subject of a binding is. The ID has no name for another kind of subject.
func accountOf(binding *unstructured.Unstructured, subject map[string]any) ID {
	if subject["kind"] != "ServiceAccount" {
		return ID{}
	}
	name, _ := subject["name"].(string)
	namespace, _ := subject["namespace"].(string)
	return ID{serviceAccounts, cmp.Or(namespace, binding.GetNamespace()), name}
}
