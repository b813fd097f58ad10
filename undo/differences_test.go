// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"slices"
	"strings"
	"testing"
)

// wantDifferences wants "NAME: KINDS" for each step that has any, and a plan that neither stops nor fails.
func wantDifferences(t *testing.T, scenario []string, line string, want ...string) {
	t.Helper()
	plan := Make(objectsOf(scenario...), scopeOf(line, scenario))
	var got []string
	for _, s := range plan.Steps {
		if s.Differences != 0 {
			got = append(got, s.Object.Name+": "+strings.Join(s.Differences.Names(), " "))
		}
		if s.Unmet || s.Result == Failed {
			t.Errorf("%s: %s", line, describe(s))
		}
	}
	if !slices.Equal(got, want) || plan.Stops() {
		t.Errorf("%s after %q has the differences %q, want %q; stops: %v", line, scenario, got, want, plan.Stops())
	}
}

func TestDifferences(t *testing.T) {
	const (
		service = "put svc/web {spec: {clusterIP: 10.0.0.1, clusterIPs: [10.0.0.1]}, status: {loadBalancer: {}}}"
		server  = "put server/db {status: {loaded: true}}"
	)
	for want, lines := range map[string][]string{
		"": {
			"put ns/shop", "put sa/default", "put cm/a", "put deploy/web {status: {observedGeneration: 1}}", service, "put pool/new",
			"put " + serverCRD + " {spec: {versions: [{name: v1}]}}", server,
			"point", "mark ns/shop", "del sa/default cm/a deploy/web svc/web pool/new server/db ns/shop",
		},
		"db: status":      {"put " + serverCRD + " {spec: {versions: [{name: v1, subresources: {status: {}}}]}}", server, "point", "del server/db " + serverCRD},
		"import: status":  {"put job/import {status: {succeeded: 3}}", "point", "del job/import"},
		"web: status":     {"put svc/web {status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}}", "point", "del svc/web"},
		"default: tokens": {"put sa/default", "point", "del sa/default"},
		"ci: tokens":      {"put ns/shop", "put sa/ci", "point", "mark ns/shop", "del sa/ci ns/shop"},
		"old: tokens":     {"put ns/shop", "put secret/old {type: " + accountToken + "}", "point", "mark ns/shop", "del secret/old ns/shop"},
		"a: uid":          {"put pool/p", "put cm/a {metadata: {labels: {pool: uid-1}}}", "put cm/b owner=pool/p", "point", "del pool/p cm/a cm/b"},
		"web: address":    {service, "point", "del svc/web", strings.Replace(service, "web", "other", 1)},
	} {
		for _, line := range []string{"undelete", "revert"} {
			wantDifferences(t, lines, line, slices.DeleteFunc([]string{want}, func(text string) bool { return text == "" })...)
		}
	}
}

func TestAChangeOfUnknownFieldsIsNamed(t *testing.T) {
	scenario := []string{"put deploy/web", "point", "put deploy/web"}
	check(t, scenario, plans{"revert": nil})
	checkWith(t, scenario, func(o *Objects) {
		o.UnknownFields = func(v *Version) string { return strings.Repeat("x", v.Content) }
	}, plans{"revert": {"left out deploy/web: some changed fields are unknown to this version of keelsonctl..."}})

	objects := objectsOf(append(scenario, "del deploy/web")...)
	objects.UnknownFields = func(v *Version) string { return strings.Repeat("x", 1-v.Content) }
	if s := Make(objects, scopeOf("undelete", scenario)).Steps[0]; s.Differences != LostFields {
		t.Errorf("the field was removed before the deletion, and the plan has %q", s.Differences.Names())
	}
}

func TestAnOrderOfArgoCDIsNotWritten(t *testing.T) {
	ordered := []string{"put app/shop {spec: {a: good}, operation: {sync: {revision: bad}}}", "point"}
	check(t, append(ordered, "put app/shop {operation: null}"), plans{"revert app/shop": nil})
	for last, want := range map[string]string{
		"del app/shop": "", "put app/shop {spec: {a: bad}, operation: null}": "", "put app/shop {spec: {a: bad}, operation: {sync: {revision: new}}}": "new",
	} {
		scenario := slices.Concat(ordered, []string{last})
		wanted := must(Make(objectsOf(scenario...), scopeOf("revert", scenario)).Open()[0].Wanted())
		if Text(wanted, "operation", "sync", "revision") != want || Text(wanted, "spec", "a") != "good" {
			t.Errorf("after %q, the plan writes %v", last, wanted)
		}
	}
}

func TestOwnersInsideAnObject(t *testing.T) {
	scenario := []string{"put server/z", "put pool/a {spec: {ownerRef: {apiVersion: example.com/v1, kind: Server, name: z, uid: uid-1}, " +
		"remote: {ownerReferences: [{apiVersion: v1, kind: Node, name: far, uid: of-another-cluster}]}}}", "point", "del server/z pool/a"}
	steps := Make(objectsOf(scenario...), scopeOf("undelete", scenario)).Steps
	if last := steps[1]; last.Stage <= steps[0].Stage || !last.InnerOwners["uid-1"] || len(last.InnerOwners) != 1 {
		t.Errorf("the last step is %s, with the owners %v", describe(last), last.InnerOwners)
	}
}

func TestFieldsOfFluxAndArgoCD(t *testing.T) {
	for _, tool := range []string{"applied=kustomize-controller", "applied=helm-controller", "by=argocd-controller"} {
		good := []string{"put cm/a " + tool + " {data: {image: good, port: '80'}}", "put cm/a by=kubectl-edit {data: {note: good}}", "point"}
		for write, want := range map[string][]string{
			tool + " {data: {image: bad}}":         {"a: gitops"},
			tool + " {data: {added: bad}}":         {"a: gitops"},
			"by=kubectl-edit {data: {note: bad}}":  nil,
			"by=kubectl-edit {data: {image: bad}}": nil, // the revert agrees with Git
		} {
			wantDifferences(t, append(good, "put cm/a "+write), "revert", want...)
		}
	}
}

func TestAPrunedDeployerResetsNothing(t *testing.T) {
	scenario := []string{"put cm/a", "point", "put ks/apps@flux", "put cm/a applied=kustomize-controller" + ofFlux}
	wantDifferences(t, scenario, "revert", "a: gitops")
	wantDifferences(t, scenario, "revert --prune")
}
