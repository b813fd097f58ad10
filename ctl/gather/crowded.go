// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/undo"
)

// In a full history, the largest resources are crowded: they lose their versions before the others. Nothing tells what
// these versions were, so a plan without them would look complete. Secrets are the exception. Their names stay,
// so the plan itself knows which of them it lacks.
//
// An undo needs each resource that it covers, and those in which a named object may have had dependents: the resources
// of its namespace, or all of them if it has no namespace. undo.Scope.Needs makes two exceptions: a type that --exclude
// names as a whole, and a record of the world that the user has not asked for.

// recreated are the resources of which controllers create most objects.
var recreated = []string{undo.Pods, "replicasets.apps", "controllerrevisions.apps", "endpoints", "endpointslices.discovery.k8s.io"}

// checkCrowded returns an error if the plan needs a crowded resource, and no backup has filled the gap.
func (p *Input) checkCrowded(since Point) error {
	var lacking, problems []string
	var begins int64
	for _, resource := range slices.Sorted(maps.Keys(p.Short)) {
		plural, group, _ := strings.Cut(resource, ".")
		if period := p.Short[resource]; period.Crowded != "" && p.Scope.Needs(group, plural) {
			lacking = append(lacking, resource)
			problems = append(problems, history.Crowding(period))
			begins = max(begins, period.Oldest)
		}
	}
	if len(lacking) == 0 {
		return nil
	}
	lines := []string{"nothing is written, because the command needs versions that are lost: " + strings.Join(problems, "; ")}
	hasOthers := slices.ContainsFunc(p.Scope.Targets, func(t undo.Target) bool { return !slices.Contains(lacking, t.Resource) })
	if hasOthers || len(p.Scope.Targets) == 0 {
		lines = append(lines, adviseToExclude(lacking))
	}
	// Without a point in time, the command is about one deletion, which a later point would not cover.
	hasPeriod := p.Scope.HasPoint || p.isUnbounded
	if hasPeriod && p.Until == (versions.Moment{}) {
		lines = append(lines, fmt.Sprintf("To undo only what happened later, pass --%s rev:%d", since.Flag, begins))
	}
	backups := "To go back further, "
	if p.isUnbounded {
		backups += "pass --since with an earlier point in time, and "
	}
	return errors.New(strings.Join(append(lines, backups+p.Objects.Backups.Advice()), ".\n  "))
}

func adviseToExclude(resources []string) string {
	var types []undo.Target
	for _, resource := range resources {
		types = append(types, undo.Target{Resource: resource})
	}
	advice := "To undo everything else, pass " + strings.Join(undo.TargetsFlag("exclude", undo.WithStatefulSets(types)), " ")
	if !slices.ContainsFunc(resources, func(r string) bool { return !slices.Contains(recreated, r) }) {
		advice += ". Controllers will recreate the objects that they manage, but not an unfinished rollout or objects that you created directly"
	}
	return advice
}
