// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"slices"
	"strings"
	"testing"
)

func TestAStuckPodIsNamed(t *testing.T) {
	pod := func(name, hash, ready string) string {
		return "put pod/" + name + " owner=sts/db {metadata: {labels: {controller-revision-hash: " + hash + "}}, " +
			"status: {conditions: [{type: Ready, status: '" + ready + "'}]}}"
	}
	const good = "put sts/db {spec: {template: {image: good}}, status: {updateRevision: one}}"
	scenario := []string{
		good, pod("db-0", "one", "False"), "point",
		"put sts/db {spec: {template: {image: bad}}, status: {updateRevision: two}}", pod("db-2", "two", "True"), pod("db-1", "two", "False"),
	}
	const advice = " sts/db...not ready: db-1 $ kubectl delete pod db-1 -n shop --wait=false"
	check(t, scenario, plans{"revert sts": {"revert!" + advice}})
	check(t, append(scenario, good), plans{"revert sts": {"left out!" + advice}})
	check(t, append(scenario, good, "del pod/db-1", pod("db-1", "one", "False")), plans{"revert sts": nil})
	check(t, append([]string{"put sts/db {spec: {podManagementPolicy: Parallel}}"}, scenario...), plans{"revert sts": {"revert sts/db {...}"}})
	// The PVC would go with the Pod.
	held := append(scenario, good, "put pvc/data", "put pod/db-1 {spec: {volumes: [{persistentVolumeClaim: {claimName: data}}]}}", "mark pvc/data")
	check(t, held, plans{"revert sts": nil})
}

func TestTheAdviceOnHeldPVCs(t *testing.T) {
	scenario := []string{"put sts/db {spec: {replicas: 3, persistentVolumeClaimRetentionPolicy: {whenScaled: Delete}}}"}
	for _, n := range []string{"0", "1", "2"} {
		scenario = append(scenario, "put pvc/data-"+n+" {spec: {volumeName: disk-"+n+"}}",
			"put pod/db-"+n+" owner=sts/db {spec: {volumes: [{persistentVolumeClaim: {claimName: data-"+n+"}}]}}")
	}
	scenario = append(scenario, "mark pvc/data-1", "mark pvc/data-0") // the revisions 9 and 10
	var got []string
	for _, note := range Make(objectsOf(scenario...), scopeOf("undelete pvc/data-0", scenario)).Notes {
		if command, ok := strings.CutPrefix(note, "    "); ok {
			got = append(got, command)
		}
	}
	want := []string{
		new(Commands).Retain("disk-0", "disk-1"),
		`kubectl patch statefulset/db -n shop -p '{"spec":{"persistentVolumeClaimRetentionPolicy":{"whenScaled":"Retain"}}}'`,
		"kubectl scale statefulset/db -n shop --replicas=0",
		"keelsonctl undelete pvc/data-0 pvc/data-1 --since rev:8 -n shop --apply",
		"kubectl scale statefulset/db -n shop --replicas=3",
		`kubectl patch statefulset/db -n shop -p '{"spec":{"persistentVolumeClaimRetentionPolicy":{"whenScaled":"Delete"}}}'`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("the advice is:\n%s", strings.Join(got, "\n"))
	}
}

func TestHelmKeepsOneDeployedRevision(t *testing.T) {
	record := func(name, status string) string {
		release, _, _ := strings.Cut(name, ".")
		return "put secret/sh.helm.release.v1." + name + " {metadata: {labels: {owner: helm, name: " + release + ", status: " + status + "}}}"
	}
	scenario := []string{
		record("shop.v1", "deployed"), "point",
		record("shop.v2", "failed"), record("shop.v1", "superseded"), record("shop.v3", "deployed"), record("wiki.v1", "deployed"),
	}
	const stays = "left out ...To delete it, pass --prune"
	check(t, scenario, plans{
		"revert": {
			"revert ...shop.v1: Helm... $ kubectl delete secrets/sh.helm.release.v1.shop.v2 secrets/sh.helm.release.v1.shop.v3 -n shop", stays, stays, stays,
		},
		"revert --prune": {"revert ...shop.v1", "prune ...", "prune ...", "prune ..."},
	})
}

func TestAnOldKeyWaitsForTheEndOfANewerRequest(t *testing.T) {
	of := func(certificate string) string {
		return " {metadata: {annotations: {cert-manager.io/certificate-name: " + certificate + "}}}"
	}
	scenario := []string{
		"put request/ca-1" + of("ca"), "put secret/ca" + of("ca"), "put secret/ca {data: {tls.key: old}}", "point",
		"put request/ca-2" + of("ca"), "put request/web-2" + of("web"), "put secret/ca {data: {tls.key: new}}",
	}
	check(t, scenario, plans{"revert secret/ca": {`left out! secret/ca: cert-manager would...Run "kubectl delete certificaterequests.cert-manager.io/ca-2 -n shop"...`}})
	check(t, append(scenario, "del request/ca-2"), plans{"revert secret/ca": {"revert secret/ca {tls.key:old}"}})
}

func TestAPointInsideAnOperationOfHelm(t *testing.T) {
	const name = "secret/sh.helm.release.v1.shop.v2"
	record := func(status string) string { // of a release that was installed years ago
		return "put " + name + " {metadata: {labels: {owner: helm, name: shop, modifiedAt: '1600000000', status: " + status + "}}}"
	}
	wantCommand := func(scenario []string, line, want string) {
		t.Helper()
		scope := scopeOf(line, scenario)
		scope.Commands = Commands{ClusterFlags: []string{"--context=prod"}}
		if got := Make(objectsOf(scenario...), scope).BeforeHelm; got != want {
			t.Errorf("%s advises %q, want %q", line, got, want)
		}
	}
	uninstall := []string{"put cm/a", record("deployed"), record("uninstalling"), record("uninstalling"), "point", "del cm/a " + name}
	checkWith(t, uninstall, func(o *Objects) { // as the command reads it
		whole := *o.Histories[keyOf(name).String()]
		o.Related = map[string]*KeyHistory{whole.Key: &whole}
		o.Histories[whole.Key].Versions = whole.Versions[2:]
	}, plans{
		"undelete":                   {"create cm/a", "left out! ...as uninstalling at rev:4 (202...", "stops"},
		"undelete --include=" + name: {"create cm/a", "create " + name},
		"undelete --exclude=" + name: {"create cm/a"},
	})

	upgrade := []string{"put cm/a", record("pending-upgrade"), "wait 10m", "point", "put cm/a {data: {a: bad}}"}
	wantCommand(append(upgrade, record("deployed")), "revert -n=shop --prune", "keelsonctl revert --to rev:2 --until rev:5 -n shop --prune --dry-run --context=prod")
	wantCommand(append(upgrade, record("failed"), "until", "put cm/b"), "revert", "keelsonctl revert --to rev:2 --until rev:5 -A --dry-run --context=prod")
	for _, end := range [][]string{{"del " + name}, {"wait 2h", record("failed")}} {
		stuck := slices.Concat(upgrade, end)
		wantCommand(stuck, "revert", "")
		wantDifferences(t, stuck, "revert", "sh.helm.release.v1.shop.v2: helm")

		objects := objectsOf(stuck...)
		objects.Histories[keyOf(name).String()].Versions[0].Seconds = 0
		if Make(objects, scopeOf("revert", stuck)).BeforeHelm == "" {
			t.Errorf("after %q, the plan goes on although nothing tells when the record was written", end)
		}
	}
}
