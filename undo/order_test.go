// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"slices"
	"strings"
	"testing"
)

// wantOrder wants the steps of a plan to have stages that rise in the order of some names.
func wantOrder(t *testing.T, scenario []string, line string, names ...string) *Plan {
	t.Helper()
	plan := Make(objectsOf(scenario...), scopeOf(line, scenario))
	steps := slices.SortedFunc(slices.Values(plan.Open()), func(a, b *Step) int { return cmp.Compare(a.Stage, b.Stage) })
	var got []string
	for i, s := range steps {
		got = append(got, s.Object.Name)
		if i > 0 && s.Stage == steps[i-1].Stage {
			t.Errorf("%s: %s and %s are written at the same time", line, s.Name(), steps[i-1].Name())
		}
	}
	if !slices.Equal(got, names) {
		t.Errorf("%s after %q has the order %q, want %q", line, scenario, got, names)
	}
	return plan
}

func TestWhatAWorkloadReadsComesFirst(t *testing.T) {
	const change = " {metadata: {labels: {a: bad}}}"
	for _, input := range []string{"secret/in", "cm/in", "sa/in", "pvc/in", "svc/in", "rolebinding/in"} {
		for _, workload := range []string{"deploy/web", "sts/web", "cronjob/web", "pod/web", "pool/web"} {
			for _, first := range []string{"del " + input, "put " + input + change} {
				for _, second := range []string{"del " + workload, "put " + workload + change} {
					plan := wantOrder(t, []string{"put " + input, "put " + workload, "point", first, second}, "revert", "in", "web")
					isInput := strings.HasPrefix(first, "put") && strings.HasPrefix(second, "del")
					if got := len(plan.Inputs()) == 1; got != isInput {
						t.Errorf("after %q and %q, the inputs of the creations are %v", first, second, plan.Inputs())
					}
				}
			}
		}
	}
	wantOrder(t, []string{"put pool/in", "put deploy/web", "point", "put pool/in" + change, "del deploy/web"}, "revert", "in", "web")
}

func TestARevertedSecretDoesNotWaitForItsOwner(t *testing.T) {
	plan := wantOrder(t, []string{
		"put deploy/web" + reading("secret/login"), "put secret/login owner=deploy/web", "point",
		"put secret/login {metadata: {ownerReferences: null}, data: {a: bad}}", "del deploy/web",
	}, "revert", "login", "web")
	web, login := plan.Steps[0], plan.Steps[1]
	if login.Owners["uid-1"] != web || !web.Needs(login) || login.Needs(web) {
		t.Errorf("the Secret has the owners %v, or the wrong step reads the other", login.Owners)
	}
}

func TestNoWorkloadStartsWithASecretThatStaysWrong(t *testing.T) {
	scenario := []string{
		"put secret/login", "put deploy/web" + reading("secret/login"), "put deploy/other", "point",
		"put secret/login {data: {a: bad}}", "forget secret/login", "del deploy/web deploy/other",
	}
	const lost = "failed secret/login..."
	check(t, scenario, plans{
		"revert":                      {"create deploy/other", "create deploy/web...", lost, "stops"},
		"revert --exclude=deploy/web": {"create deploy/other", lost},
	})
}
