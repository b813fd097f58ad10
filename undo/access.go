// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"fmt"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// Nothing records why a binding was deleted, and it may have been on purpose. So a step gives access back only if the
// user has named its object or its type. An object that went with its namespace, its owner or its Helm release was not
// revoked, and needs no such consent. Neither was the RoleBinding of an application that was deleted as a whole.

const (
	roles               = "roles." + RBACGroup
	clusterRoles        = "clusterroles." + RBACGroup
	roleBindings        = "rolebindings." + RBACGroup
	clusterRoleBindings = "clusterrolebindings." + RBACGroup

	accountToken   = "kubernetes.io/service-account-token"
	bootstrapToken = "bootstrap.kubernetes.io/token"
)

// askAboutAccess notes the steps that give access back. Those that the user has named get the note, too: the name may
// come from a printed command.
func (p *planner) askAboutAccess() {
	for _, s := range p.plan.Open() {
		mayGrant := s.Object.Group == RBACGroup || s.Is(Secrets)
		isIdle := s.Action == Create && !s.Last().Deleted
		if !mayGrant || s.Action == Prune || isIdle {
			continue
		}
		wanted, err := s.Wanted()
		if err != nil {
			continue // its write reports that
		}
		if s.Is(Secrets) && !slices.Contains([]string{accountToken, bootstrapToken}, Text(wanted, "type")) {
			continue
		}
		gain := p.gain(s.KeyHistory, p.lastAccepted(s, wanted), wanted)
		if gain == "" {
			continue
		}
		s.Note("it gives access back: " + gain)
		if !p.wants(s.KeyHistory) && !p.lists(s.KeyHistory) && !p.hasChosenOnlyAccess() {
			s.Question = AboutAccess
		}
	}
}

// lastAccepted returns the version of an object whose access nobody has revoked. It is empty if there is none.
func (p *planner) lastAccepted(s *Step, wanted *unstructured.Unstructured) *unstructured.Unstructured {
	v := s.Last()
	if s.Action == Create {
		d := p.selected[s.KeyHistory]
		// A snapshot does not tell whether an object went with its namespace, or before.
		wentWithOthers := d.isCascaded() || p.wentWithRelease(d, wanted) || p.wentWithWorkloads(d, wanted)
		if !wentWithOthers || d.start().Assumed {
			return &unstructured.Unstructured{}
		}
		v = d.lastChoice().known
	}
	o, err := p.Load(s.KeyHistory, v)
	if err != nil {
		return &unstructured.Unstructured{}
	}
	return o
}

// wentWithWorkloads says whether a RoleBinding or a Role gives access only to workloads that were deleted together with
// it, and that come back.
func (p *planner) wentWithWorkloads(d *deletion, o *unstructured.Unstructured) bool {
	if d.Is(roleBindings) {
		subjects := items(o, "subjects")
		isOthers := func(subject map[string]any) bool { return !p.wentWithAccount(d, accountOf(o, subject)) }
		return len(subjects) > 0 && !slices.ContainsFunc(subjects, isOthers)
	}
	if !d.Is(roles) || !p.hasRead(roleBindings, d.Object.Namespace) {
		return false
	}
	isBound := false
	for id, binding := range p.bindingsAfterPlan(d.Object.Namespace) {
		if roleOf(binding) != d.ID() {
			continue
		}
		end := p.selected[p.byID[id]]
		if end == nil || !areWithin(d.start(), end.start(), Gap) || !p.wentWithWorkloads(end, binding) {
			return false
		}
		isBound = true
	}
	return isBound
}

// wentWithAccount says whether a binding was deleted together with a ServiceAccount, and with a workload that runs as
// that account and comes back.
func (p *planner) wentWithAccount(binding *deletion, account ID) bool {
	end := p.selected[p.byID[account]]
	if end == nil || !areWithin(binding.start(), end.start(), Gap) {
		return false
	}
	return slices.ContainsFunc(p.plan.Steps, func(s *Step) bool {
		isRestored := s.Action == Create && s.IsOpen() && s.isWorkload()
		return isRestored && areWithin(s.First, end.start(), Gap) && p.edgesAt(s.KeyHistory, s.Base).has(account)
	})
}

// gain describes the access that only the second version of an object gives. It is empty if there is none.
func (p *planner) gain(h *KeyHistory, before, after *unstructured.Unstructured) string {
	switch h.Resource() {
	case roleBindings, clusterRoleBindings:
		return gainOfBinding(before, after)
	case roles:
		return gainOfRules(before, after)
	case clusterRoles:
		return p.gainOfClusterRole(before, after)
	}
	return gainOfToken(before, after)
}

func gainOfToken(before, after *unstructured.Unstructured) string {
	kind := Text(after, "type")
	isNew := Text(before, "type") != kind
	switch {
	case kind == accountToken && isNew: // Kubernetes writes its data
		return "a token of the ServiceAccount " + after.GetAnnotations()["kubernetes.io/service-account.name"]
	case kind == bootstrapToken && (isNew || !reflect.DeepEqual(before.Object["data"], after.Object["data"])):
		return "a bootstrap token"
	}
	return ""
}

func gainOfBinding(before, after *unstructured.Unstructured) string {
	hasSameRole := reflect.DeepEqual(before.Object["roleRef"], after.Object["roleRef"])
	var names []string
	for _, subject := range items(after, "subjects") {
		if !hasSameRole || !hasItem(items(before, "subjects"), subject) {
			names = append(names, fmt.Sprint(subject["kind"], " ", subject["name"]))
		}
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("the %s %s for %s", Text(after, "roleRef", "kind"), Text(after, "roleRef", "name"), Few(names))
}

func hasItem(all []map[string]any, item map[string]any) bool {
	return slices.ContainsFunc(all, func(one map[string]any) bool { return reflect.DeepEqual(one, item) })
}

// gainOfClusterRole adds aggregation: a role gets the rules of all roles whose labels it selects.
func (p *planner) gainOfClusterRole(before, after *unstructured.Unstructured) string {
	for _, selector := range selectorsOf(after) {
		if !hasItem(selectorsOf(before), selector) {
			return "the rules of the ClusterRoles that it aggregates"
		}
	}
	if len(selectorsOf(after)) == 0 { // otherwise a controller writes its rules
		if gain := gainOfRules(before, after); gain != "" {
			return gain
		}
	}
	if reflect.DeepEqual(before.GetLabels(), after.GetLabels()) {
		return ""
	}
	for _, h := range p.existing.all {
		if !h.Is(clusterRoles) {
			continue
		}
		role, err := p.Load(h, h.Last())
		if err != nil || (aggregates(role, after) && !aggregates(role, before)) {
			return "its rules, as a part of the ClusterRole " + h.Object.Name
		}
	}
	if !p.hasRead(clusterRoles, "") {
		return "its rules, if another ClusterRole aggregates it. The ClusterRoles can't be read"
	}
	return ""
}
