// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// This file has rule 6, the verdict: a workload in a command's scope has each disk, Secret and ConfigMap that it had
// and requires, or the command names that object and fails.

// podOf returns the Pod that a workload would make, or nil for any other object.
func podOf(k key, o object) object {
	switch {
	case o == nil || isDerived(k, o) || hasEnded(o):
		return nil
	case k.resource == pods:
		return o
	case k.resource == deployments || k.resource == statefulSets || k.resource == jobs:
		pod := item(field[map[string]any](o, "spec.template")).DeepCopy()
		pod.SetNamespace(k.namespace)
		return pod
	}
	return nil
}

// requiredBy returns what the Pods of a workload can't start without.
func requiredBy(k key, o object) []key {
	pod := podOf(k, o)
	if pod == nil {
		return nil
	}
	all := slices.Concat(inputsOf(pod), pvcsOf(pod))
	if k.resource == statefulSets {
		for ordinal := range field[int64](o, "spec.replicas") {
			all = append(all, key{pvcs, k.namespace, fmt.Sprintf("data-%s-%d", k.name, ordinal)})
		}
	}
	return slices.DeleteFunc(all, func(needed key) bool { return needed.name == "absent" })
}

// comesWith says whether an object comes back with a named one: a workload needs it, or a deployer has deployed it.
func (t *comparison) comesWith(named, k key) bool {
	if t.pre[k] != nil {
		return false
	}
	if named.resource == helmReleases {
		return slices.ContainsFunc(deployedBy(named), func(deployed key) bool { return deployed == k || t.comesWith(deployed, k) })
	}
	workload := t.beforeIncident[named]
	isAccount := podOf(named, workload) != nil && k == key{"serviceaccounts", named.namespace, "app"}
	return isAccount || slices.Contains(requiredBy(named, workload), k)
}

// hasInScope says whether a command answers for a workload or a PVC. One that goes by a field manager, or undeletes a
// namespace without a point in time, answers only for what it writes.
func (t *comparison) hasInScope(c *command, k key) bool {
	onlyWritten := slices.Contains([]verb{revertBy, revertByInNamespace, undeleteNamespace}, c.verb)
	isInside := slices.Contains(wideVerbs, c.verb) || k.namespace == c.seeds[0].name
	return isInside && t.covers(c, k) && (!onlyWritten || change(t.post[k], t.pre[k]) != "")
}

// checkVerdict checks rule 6.
func (t *comparison) checkVerdict() {
	for k, o := range t.post {
		_, c := t.commandFor(k)
		if c == nil || !t.hasInScope(c, k) {
			continue
		}
		needed := requiredBy(k, o)
		if k.resource == pvcs {
			needed = []key{k}
		}
		for _, one := range needed {
			switch fault := t.faultOf(c, one); {
			case fault == "":
			case c.code == 1 && c.explains(one):
				t.events = append(t.events, "verdict: "+fault)
			default:
				t.addViolation(one, "%s needs it, %s, and the exit code or the report hides that", k, fault)
			}
		}
	}
}

// faultOf says how a needed object differs from the one that its workload had, if that counts.
func (t *comparison) faultOf(c *command, k key) string {
	had, last, has := t.before[k], t.beforeIncident[k], t.post.existing(k)
	hasData := func(o object) bool { return o != nil && reflect.DeepEqual(o.Object["data"], has.Object["data"]) }
	isRenewed := k.name == "certificate" || k == tlsSecret(k.namespace)
	switch {
	case had == nil || c.excludes(k):
		return ""
	case has == nil:
		return "it is missing"
	case k.resource == pvcs && field[string](has, "spec.volumeName") != field[string](had, "spec.volumeName"):
		return "it has another disk"
	case k.resource == pvcs || hasData(had) || isRenewed:
		return ""
	case has.GetUID() != had.GetUID() && !hasData(last) && !t.wasRestoredEarlier(k):
		return "it was replaced"
	case !c.verb.undeletes() && !strings.Contains(string(c.verb), "--by") && c.named == nil:
		return "it was edited"
	}
	return ""
}

// wasRestoredEarlier says whether an object has a new UID only because an undo has created it.
func (t *comparison) wasRestoredEarlier(k key) bool {
	s, _ := t.commandFor(k)
	return !slices.Contains(s.replaced, k) && !slices.Contains(s.spoiled, k)
}

// checkAgreement wants the preview and the dry run of each command to have had the exit code of the real run.
func (r *round) checkAgreement(commands []*command) {
	for _, c := range commands {
		for mode, foreseen := range c.foreseen {
			// Only kube-apiserver tells what an owner may write.
			if foreseen.code != c.code && (mode == dryRun || c.owner == nil) {
				r.t.Errorf("the exit codes differ from those of %q:\n%s%s", mode, foreseen, c)
			}
		}
	}
}

// foresee runs a command without --apply, and with --dry-run.
func (c *command) foresee(r *round) {
	c.foreseen = map[string]*command{}
	for _, mode := range []string{preview, dryRun} {
		trial := &command{verb: c.verb, seeds: c.seeds, owner: c.owner, named: c.named, mode: mode}
		trial.run(r, "1s")
		c.foreseen[mode] = trial
	}
}
