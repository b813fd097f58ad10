// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

const (
	database  = "put sts/db {spec: {replicas: 1, volumeClaimTemplates: [{metadata: {name: data}}]}}"
	oldVolume = "put pv/old by=provisioner {spec: {persistentVolumeReclaimPolicy: Retain}}"
	oldClaim  = "put pvc/data-db-0 by=kube-controller-manager {spec: {volumeName: old}}"
	claimBack = "create pvc/data-db-0 {volumeName:old}"
)

func TestTheNeedsOfATemplate(t *testing.T) {
	const spec = `{serviceAccountName: app, imagePullSecrets: [{name: pull}],
		initContainers: [{name: a, env: [{name: A, valueFrom: {secretKeyRef: {name: key}}}, {name: B, value: text}]}],
		containers: [{name: b, envFrom: [{configMapRef: {name: env, optional: true}}, {secretRef: {name: key, optional: true}}]}],
		volumes: [{name: c, projected: {sources: [{configMap: {name: kube-root-ca.crt}}, {secret: {name: projected}}]}},
		{name: d, persistentVolumeClaim: {claimName: files}}, {name: e, csi: {nodePublishSecretRef: {name: driver}}}]}`
	want := "serviceaccounts/app secrets/pull? secrets/key configmaps/env? secrets/projected persistentvolumeclaims/files secrets/driver"
	for object, fields := range map[string]string{
		"pod/a": "{spec: %s}", "deploy/a": "{spec: {template: {spec: %s}}}", "pool/a": "{spec: {template: {spec: %s}}}",
		"cronjob/a": "{spec: {jobTemplate: {spec: {template: {spec: %s}}}}}",
	} {
		objects := objectsOf("put " + object + " " + fmt.Sprintf(fields, spec))
		h := objects.Histories[keyOf(object).String()]
		var got []string
		for _, n := range objects.edgesAt(h, h.Last()).needs {
			got = append(got, n.Resource+"/"+n.Name+map[bool]string{true: "?"}[n.isOptional])
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s needs %q", object, got)
		}
	}
}

func TestWhatAnObjectNeedsComesWithIt(t *testing.T) {
	begin := []string{"put secret/login", "put cm/extra", "put cm/other", "put deploy/web" + reading("secret/login", "cm/extra?")}
	all := []string{"create cm/extra", "create secret/login", "create deploy/web..."}
	for _, deletion := range []string{"del deploy/web secret/login cm/extra cm/other", "del secret/login cm/extra cm/other deploy/web"} {
		check(t, slices.Concat(begin, []string{deletion}), plans{"undelete deploy/web": all, "undelete deploy": all})
		check(t, slices.Concat(begin, []string{"point", deletion}), plans{
			"undelete deploy/web": all, "revert deploy/web": all, "revert deploy --exclude=secret": {all[0], all[2]},
		})
	}
	check(t, slices.Concat(begin, []string{"del secret/login cm/extra", "wait 1h", "del deploy/web"}), plans{"undelete deploy/web": all[1:]})
	check(t, slices.Concat(begin, []string{"del secret/login", "point", "del deploy/web"}), plans{"undelete deploy/web": all[2:]})
	check(t, slices.Concat(begin, []string{"point", "del secret/login"}), plans{"revert deploy/web": all[1:2], "revert deploy": all[1:2]})
	check(t, slices.Concat(begin, []string{"point", "put deploy/web by=bad" + reading(), "del secret/login"}), plans{
		"revert --by=bad": {all[1], "revert deploy/web..."},
	})
}

func TestAJobThatStaysDeletedNeedsNothing(t *testing.T) {
	check(t, []string{"put cm/script", "put job/done" + reading("cm/script"), "put job/done " + hasEnded, "del job/done cm/script"},
		plans{"undelete job": {"left out job/done..."}})
}

func TestABindingNeedsItsRole(t *testing.T) {
	check(t, []string{
		"put role/a {rules: [{apiGroups: [''], resources: [pods], verbs: [get]}]}",
		"put rolebinding/a {roleRef: {kind: Role, name: a}, subjects: [{kind: User, name: guest}]}", "del role/a rolebinding/a",
	}, plans{"undelete rolebinding/a": {"create? role/a" + givesBack + "...", "create rolebinding/a...", "stops"}})
}

func TestAStatefulSetNeverComesWithoutItsPVCs(t *testing.T) {
	begin := []string{oldVolume, oldClaim, "put pvc/data-db-1", "put pvc/data-db-x", database, "point", "del sts/db pvc/data-db-0 pvc/data-db-1 pvc/data-db-x"}
	const spare = "create pvc/data-db-1"
	check(t, begin, plans{
		"undelete sts/db":               {claimBack, spare, "create sts/db..."},
		"undelete sts/db --exclude=pvc": {"create sts/db..."},
	})
	check(t, slices.Concat(begin, []string{"forget pvc/data-db-0"}), plans{
		"undelete sts/db": {"failed pvc/data-db-0...", spare, "left out! sts/db: persistentvolumeclaims/data-db-0 can't be restored..."},
	})
	check(t, slices.Concat(begin, []string{"put pvc/data-db-0 {spec: {volumeName: new}}"}), plans{
		"undelete sts/db": {spare, "left out! sts/db: persistentvolumeclaims/data-db-0 has been replaced..."},
	})

	plan := Make(objectsOf(begin...), scopeOf("undelete", begin))
	if skipped := plan.WithDependents([]*KeyHistory{plan.Steps[0].KeyHistory}); len(skipped) != 2 || !skipped[1].Is(StatefulSets) {
		t.Errorf("a command that skips the PVC skips %v", skipped)
	}
}

func TestAPruneLeavesWhatAWorkloadStillNeeds(t *testing.T) {
	check(t, []string{"put deploy/web", "point", "put secret/new", "put deploy/web" + reading("secret/new")}, plans{
		"revert --prune":                  {"revert deploy/web", "prune secret/new"},
		"revert --prune --exclude=deploy": {"left out secret/new: ...deployments.apps/web still needs it"},
	})
}

func TestWhoeverWritesATemplateIsATool(t *testing.T) {
	scenario := func(workload ...string) []string {
		return append(workload, "put secret/db by=HashiCorp {data: {a: Zw==}}", "put server/a by=HashiCorp", "point",
			"put secret/db by=HashiCorp {data: {a: Yg==}}", "del server/a")
	}
	check(t, scenario("put deploy/api by=HashiCorp"+reading()), plans{"revert": {"create server/a", "revert secret/db {a:Zw==}"}})
	for _, noTool := range [][]string{
		{"put deploy/api@attic by=HashiCorp" + reading()},
		{"put pool/a", "put deploy/api by=HashiCorp owner=pool/a" + reading()},
	} {
		check(t, scenario(noTool...), plans{"revert": {"counted server/a...", "counted secret/db..."}})
	}
}

// TestAnUnknownToolDeclaresFields has a namespace that somebody has recreated without its labels.
func TestAnUnknownToolDeclaresFields(t *testing.T) {
	for manager, want := range map[string]string{"HashiCorp": "metadata.labels.team", "labeler": ""} {
		scenario := []string{
			"put ns/shop by=" + manager + " {metadata: {labels: {team: blue}}}", "put deploy/api by=HashiCorp" + reading(),
			"point", "del deploy/api ns/shop", "put ns/shop",
		}
		namespace := Make(objectsOf(scenario...), scopeOf("undelete", scenario)).Steps[0]
		old := must(namespace.Wanted())
		live := must(namespace.Now())
		if got := namespace.Declared(must(Compare(old, live)).Differ, old, live).Names(); got != want {
			t.Errorf("%s has declared %q, want %q", manager, got, want)
		}
	}
}
