// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"fmt"
	"testing"
)

const (
	recordName = "secret/sh.helm.release.v1.web.v1"
	record     = "put " + recordName + " {metadata: {labels: {owner: helm, name: web, status: deployed}}}"
	ofRelease  = " {metadata: {annotations: {meta.helm.sh/release-name: web, meta.helm.sh/release-namespace: shop}}}"
	ofFlux     = " {metadata: {labels: {kustomize.toolkit.fluxcd.io/name: apps, kustomize.toolkit.fluxcd.io/namespace: flux}}}"
	isReady    = " {status: {conditions: [{type: Ready, status: 'True'}]}}"
)

func TestADeployerComesLastWithWhatWentWithIt(t *testing.T) {
	const ofHelmRelease = " {metadata: {labels: {helm.toolkit.fluxcd.io/name: web, helm.toolkit.fluxcd.io/namespace: shop}}}"
	scenario := []string{
		"put ks/apps@flux" + isReady, "put hr/web" + ofFlux, "put hr/web" + isReady, record, "put secret/login" + ofHelmRelease,
		"put cm/retired" + ofHelmRelease, "put cm/other", boundPVC, "del cm/retired",
		"mark ks/apps@flux", "mark hr/web", "del ks/apps@flux secret/login cm/other " + recordName + " hr/web",
	}
	release := []string{"create secret/login", "create " + recordName, "create hr/web: with its old status"}
	check(t, scenario, plans{
		"undelete hr/web":          release,
		"undelete ks/apps -n=flux": append(release, "create ks/apps"),
		"undelete hr --exclude=ks": release,
	})
	check(t, append(scenario, "forget secret/login"), plans{"undelete hr/web": {release[1], release[2]}})

	steps := Make(objectsOf(scenario...), scopeOf("undelete ks --restore-status=ks", scenario)).Steps
	if last := steps[len(steps)-1]; last.RestoresStatus || must(last.Wanted()).Object["status"] != nil || last.Stage <= steps[len(steps)-2].Stage {
		t.Errorf("the Kustomization is written in stage %d as %v", last.Stage, must(last.Wanted()))
	}
}

func TestAReleaseAndAnApplicationComeWithTheirObjects(t *testing.T) {
	check(t, []string{
		record, "put clusterrole/a" + ofRelease, "put cm/a@attic" + ofRelease, "point",
		"put " + recordName + " {metadata: {labels: {status: uninstalling}}}", "del clusterrole/a cm/a@attic " + recordName,
	}, plans{"undelete -n=shop": {"create clusterrole/a", "create cm/a", "create " + recordName}})
	check(t, []string{
		"put app/web@argocd", "put cm/a {metadata: {annotations: {argocd.argoproj.io/tracking-id: 'web:/ConfigMap:shop/a'}}}",
		"put cm/b {metadata: {labels: {app.kubernetes.io/instance: web}}}", "mark app/web@argocd", "del cm/a cm/b app/web@argocd",
	}, plans{"undelete app/web -n=argocd": {"create cm/a", "create cm/b", "create app/web"}})
}

func TestADeployerWaitsForItsData(t *testing.T) {
	scenario := []string{"put ks/apps@flux", "put secret/login" + ofFlux, "mark ks/apps@flux", "del secret/login ks/apps@flux"}
	plan := Make(objectsOf(scenario...), scopeOf("undelete ks/apps -n=flux", scenario))
	plan.Steps[0].Fail("it is refused")
	if !plan.Steps[1].HoldBackWithoutPrerequisites() {
		t.Error("the Kustomization comes back without its Secret")
	}
}

func TestNoPruneSetsOffADeployer(t *testing.T) {
	scenario := []string{"point", "put pool/set", "put app/web owner=pool/set"}
	check(t, scenario, plans{
		"revert --prune":                   {"counted app/web...", "left out! pool/set: applications.argoproj.io/web -n shop would be deleted with it..."},
		"revert --prune --include=app/web": {"prune app/web: without the objects that it has deployed", "prune pool/set"},
	})
	for object, want := range map[string]string{"ks/a": "map[spec:map[suspend:true]]", "app/a": "map[metadata:map[finalizers:[other]]]"} {
		objects := objectsOf("put " + object + " {metadata: {finalizers: [resources-finalizer.argocd.argoproj.io, other]}}")
		h := objects.Histories[keyOf(object).String()]
		if got := fmt.Sprint(Disarming(h, must(objects.Load(h, h.Last())))); got != want {
			t.Errorf("%s is disarmed by %s", object, got)
		}
	}
}

func TestAPlanWaitsOnlyForTheDeletionsThatItDependsOn(t *testing.T) {
	const web = "create deploy/web..."
	scenario := func(pending, subject string) []string {
		return []string{
			"put clusterrole/a {rules: [{apiGroups: ['*'], resources: [pools, helmreleases], verbs: [update]}]}",
			"put binding/a {roleRef: {kind: ClusterRole, name: a}, subjects: [{kind: ServiceAccount, namespace: shop, name: " + subject + "}]}",
			"put " + pending + " finalizer=example.com/cleanup", "put deploy/web" + reading(), "point", "del deploy/web", "mark " + pending,
		}
	}
	for _, pending := range []string{"hr/other@attic", "pool/other@attic"} {
		check(t, scenario(pending, "operator"), plans{"undelete -n=shop": {web}})
		check(t, scenario(pending, "default"), plans{"undelete -n=shop": {web, "failed ...may start its controller...", "stops"}})
	}
	check(t, scenario("hr/other@attic", "")[2:], plans{"undelete -n=shop": {web}})
	check(t, []string{"put ks/apps@flux finalizer=finalizers.fluxcd.io", "put cm/a" + ofFlux, "mark ks/apps@flux", "del cm/a"}, plans{
		"undelete cm/a": {"create cm/a", "failed ks/apps...would delete the objects that the plan restores...", "stops"},
	})
}
