// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// planOfChosen returns the plan for the incidents that a scenario has chosen, with its verdict.
func planOfChosen(flags string, lines []string) *Plan {
	s := play(lines)
	incidents := slices.DeleteFunc(s.incidents(), func(i *Incident) bool { return !slices.ContainsFunc(s.chosen, i.Has) })
	scope := scopeOf("revert --prune "+flags, []string{"point"})
	scope.Chosen = Choose(s.chosen, incidents)
	s.then = scope.Chosen.Since
	s.until = scope.Chosen.Until
	plan := Make(s.objects(), scope)
	plan.Judge()
	return plan
}

// chosenTest wants each line of a plan to begin with a line of want.
type chosenTest struct {
	name, flags string
	lines, want []string
}

func runChosen(t *testing.T, tests []chosenTest) {
	t.Helper()
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			plan := planOfChosen(test.flags, test.lines)
			var got []string
			for _, s := range plan.Steps {
				got = append(got, describe(s))
			}
			slices.Sort(got)
			for _, p := range plan.Unpaused() {
				got = append(got, strings.TrimSuffix("pause "+p.Object.Name+": "+p.Obstacle, ": "))
			}
			if swap := plan.DiskSwap; swap != nil {
				got = append(got, fmt.Sprintf("swap stops %d: %s", len(swap.Workloads), strings.Join(swap.Obstacles, "; ")))
			}
			if plan.Stops() {
				got = append(got, "stops")
			}
			if !slices.EqualFunc(got, test.want, strings.HasPrefix) {
				t.Errorf("got\n\t%s\nwant\n\t%s", strings.Join(got, "\n\t"), strings.Join(test.want, "\n\t"))
			}
		})
	}
}

const pass = "wait 1m"

func TestChosenChanges(t *testing.T) {
	edit := []string{"put cm/a {data: {a: '1', b: '1'}}", pass, "chosen", "put cm/a by=kubectl-edit {data: {a: '2'}}", pass}
	secret := []string{"put secret/a {data: {a: '1'}}", "put deploy/web" + reading("secret/a"), pass}
	runChosen(t, []chosenTest{
		{"a later change stays", "", append(slices.Clip(edit), "put cm/a by=kubectl-patch {data: {b: '2'}}"), []string{"revert cm/a {a:1,b:2}"}},
		{"a conflict", "", append(slices.Clip(edit), "put cm/a by=kubectl-patch {data: {a: '3'}}"), []string{"left out! cm/a: conflict: kubectl-patch changed data.a"}},
		{"an overwritten conflict", "--include=cm/a", append(slices.Clip(edit), "put cm/a {data: {a: '3'}}"), []string{"revert cm/a {a:1,b:1}"}},
		{"a later deletion", "", append(slices.Clip(edit), "del cm/a"), []string{"left out! cm/a: conflict: it was deleted after the incident"}},
		{
			"a change between two chosen incidents stays", "",
			append(slices.Clip(edit), "put cm/a {data: {b: '2'}}", "put cm/other", pass, "chosen", "put cm/a {data: {b: '3'}}"), []string{"revert cm/a {a:1,b:2}"},
		},
		{
			"a deletion between two chosen incidents stays", "",
			[]string{"put cm/a", "put cm/b", "put cm/c", pass, "chosen", "del cm/a", pass, "del cm/b", pass, "chosen", "del cm/c"}, []string{"create cm/a", "create cm/c"},
		},
		{
			"another object has the name", "", slices.Concat(secret, []string{"chosen", "del secret/a", pass, "put secret/a {data: {a: '2'}}"}),
			[]string{"left out! secret/a: conflict"},
		},
		{
			"a Secret that was replaced later is not the incident's", "",
			slices.Concat(secret, []string{"chosen", "put deploy/web {spec: {paused: true}}", pass, "del secret/a", "put secret/a {data: {a: '2'}}"}),
			[]string{"revert deploy/web"},
		},
		{
			"a chosen write is not left to a controller", "",
			[]string{"put pool/a", "put secret/a by=operator owner=pool/a {data: {a: '1'}}", pass, "chosen", "put secret/a by=kubectl-edit {data: {a: '2'}}"},
			[]string{"revert secret/a {a:1}"},
		},
		{
			"a key that was renewed during the deletion", "",
			[]string{"put ns/shop", "put secret/a {data: {a: '1'}}", pass, "chosen", "mark ns/shop", "put secret/a by=rotator {data: {a: '2'}}", "del secret/a ns/shop"},
			[]string{"create ns/shop", "create secret/a {a:2}"},
		},
	})
}

func TestChosenCreations(t *testing.T) {
	binding := "put rolebinding/a {roleRef: {kind: Role, name: a}, subjects: [{kind: User, name: eve}]}"
	runChosen(t, []chosenTest{
		{
			"custom resources, Secrets and PVCs stay", "", []string{"chosen", "put cm/a", "put pool/a", "put secret/a", "put pvc/a"},
			[]string{"left out pool/a", "left out pvc/a", "left out secret/a", "prune cm/a"},
		},
		{"unless they are included", "--include=pool", []string{"chosen", "put pool/a"}, []string{"prune pool/a"}},
		{"keeping everything is no success", "", []string{"chosen", "put pool/a"}, []string{"left out! pool/a"}},
		{
			"what others have changed or need stays", "",
			[]string{"chosen", "put cm/a", "put cm/b", "put cm/c", "put role/a", pass, "put cm/a {data: {a: b}}", "put deploy/web" + reading("cm/b"), binding},
			[]string{"left out cm/a", "left out cm/b", "left out role/a", "prune cm/c"},
		},
		{
			"a kept deployer keeps its objects", "", slices.Concat([]string{"chosen"}, fluxIsReady),
			[]string{"left out! cm/a: it stays with", "left out! cm/b", "left out! ks/apps"},
		},
		{"choosing only a binding is a consent", "", []string{binding, pass, "chosen", "del rolebinding/a"}, []string{"create rolebinding/a"}},
		{
			"a binding among other objects is not", "", []string{binding, "put cm/a", pass, "chosen", "del rolebinding/a cm/a"},
			[]string{"create cm/a", "create? rolebinding/a", "stops"},
		},
	})
}

func TestChosenHelm(t *testing.T) {
	upgrade := []string{
		recorded(1, "deployed"), "put cm/a by=helm" + ofWeb, pass, "chosen", recorded(2, "pending-upgrade"), "put cm/a by=helm {data: {a: b}}",
	}
	ended := append(slices.Clip(upgrade), recorded(2, "deployed"), recorded(1, "superseded"), pass)
	runChosen(t, []chosenTest{
		{"an upgrade", "", ended, []string{"prune " + webRecord + "2", "revert cm/a", "revert " + webRecord + "1"}},
		{
			"a later upgrade keeps the records", "", append(slices.Clip(ended), recorded(3, "pending-upgrade"), recorded(3, "deployed"), recorded(2, "superseded")),
			[]string{"left out " + webRecord + "1", "left out " + webRecord + "2", "revert cm/a"},
		},
		{"Helm may still run", "", upgrade, []string{"prune? " + webRecord + "2", "revert cm/a", "stops"}},
		{"Helm was stopped", "--assume-stopped", upgrade, []string{"prune " + webRecord + "2", "revert cm/a"}},
	})
}

func TestPause(t *testing.T) {
	commit := slices.Concat(fluxIsReady, []string{
		"put ks/root@flux {" + fromRoot + "}", "put ks/apps@flux" + byKustomize + "{" + fromRoot + "}", finishes("root"), finishes("apps"), pass,
		"chosen", attempts("apps", "main@2"), "put cm/a" + byKustomize + "{data: {a: '2'}}", finishes("apps"),
	})
	hidden := []string{"put cm/a" + byKustomize + "{" + fromGit + "}", pass, "chosen", "put cm/a" + byKustomize + "{data: {a: '2'}}"}
	generated := []string{
		"put pool/set@argocd", "put app/shop@argocd by=applicationset owner=pool/set@argocd {spec: {syncPolicy: {automated: {}}}}",
		"put cm/a applied=argocd-controller {metadata: {annotations: {argocd.argoproj.io/tracking-id: 'shop:/ConfigMap:shop/a'}}}", pass,
		"chosen", "put cm/a applied=argocd-controller {data: {a: b}}",
	}
	runChosen(t, []chosenTest{
		{"from the top, with consent", "", commit, []string{"revert cm/a", "pause root", "pause apps", "stops"}},
		{"the consent", "--pause", commit, []string{"revert cm/a", "pause root", "pause apps"}},
		{"without a pause", "--without-pause", commit, []string{"revert cm/a"}},
		{"an owner can't see the deployer", "--pause --confined -n=shop", hidden, []string{"revert cm/a", "pause apps: you may not read it", "stops"}},
		{"a pause that can't hold", "--pause", generated, []string{"revert cm/a", "pause shop: the Pool set controls it", "stops"}},
		{
			"a person's write needs no pause", "", slices.Concat(fluxIsReady, []string{pass, "chosen", "put cm/a by=kubectl-edit {data: {a: '2'}}"}),
			[]string{"revert cm/a"},
		},
	})
}

// The parent checks the health of its child, so it can't be ready before that child is resumed.
func TestResume(t *testing.T) {
	const paused = " by=keelsonctl-pause:5@9 {spec: {suspend: true}}"
	plan := planOfChosen("", slices.Concat(fluxIsReady, []string{
		"put ks/root@flux {" + gitSource + "}", "put ks/root@flux {spec: {wait: true}}",
		"put ks/apps@flux" + byKustomize + "{" + fromRoot + "}", finishes("apps"), pass,
		"chosen", attempts("apps", "main@2"), "del cm/a", finishes("apps"), pass, "put ks/apps@flux" + paused, "put ks/root@flux" + paused,
	}))
	want := []string{
		"flux reconcile source git git -n flux", "kubectl patch " + Kustomizations + "/root",
		"kubectl wait " + Kustomizations + "/root -n flux --for=condition=Healthy=Unknown",
		"kubectl patch " + Kustomizations + "/apps", "kubectl wait " + Kustomizations + "/apps -n flux --for=condition=Ready",
	}
	if got := plan.StepsToResume(); !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Errorf("the steps are\n%s", strings.Join(got, "\n"))
	}
}

// A HelmRelease whose status does not fit its records upgrades the release when it is resumed.
func TestHelmReleaseGetsItsOldStatus(t *testing.T) {
	byFlux := func(line string) string { return strings.Replace(line, "by=helm", "by=helm-controller", 1) }
	plan := planOfChosen("--pause", []string{
		"put hr/web {spec: {values: {a: 1}}, status: {history: [{name: web, version: 1}]}}", byFlux(recorded(1, "deployed")), pass,
		"chosen", "put hr/web {spec: {values: {a: 2}}}", byFlux(recorded(2, "pending-upgrade")), byFlux(recorded(2, "deployed")),
		byFlux(recorded(1, "superseded")), "put hr/web by=helm-controller {status: {history: [{name: web, version: 2}]}}",
	})
	if len(plan.Pauses) != 1 || fmt.Sprint(plan.Pauses[0].OldStatus["history"]) != "[map[name:web version:1]]" {
		t.Errorf("the pauses are %+v", plan.Pauses)
	}
}

// boundTo returns the lines that bind a PVC to a PV with a reclaim policy.
func boundTo(pvc, volume, policy string) []string {
	return []string{
		fmt.Sprintf("put pv/%s by=provisioner {spec: {persistentVolumeReclaimPolicy: %s, claimRef: {namespace: shop, name: %s}}}", volume, policy, pvc),
		fmt.Sprintf("put pvc/%s {spec: {volumeName: %s}}", pvc, volume),
	}
}

func TestDiskSwap(t *testing.T) {
	// started makes a workload on two disks, deletes both with the password, and makes all three anew.
	started := func(workload, secondPolicy string) []string {
		return slices.Concat(
			boundTo("a", "old-a", "Retain"), boundTo("b", "old-b", secondPolicy),
			[]string{"put pool/db", "put secret/a {data: {a: '1'}}", "put " + workload + reading("pvc/a", "pvc/b", "secret/a"), pass},
			[]string{"chosen", "del pvc/a pvc/b secret/a", pass, "put secret/a {data: {a: '2'}}"},
			boundTo("a", "new-a", "Delete"), boundTo("b", "new-b", "Delete"),
		)
	}
	plain := started("deploy/db", "Retain")
	recorded := `put deploy/db {metadata: {annotations: {keelson.io/swap: '{"volumes": {"a": "new-a"}}'}}}`
	swapped := []string{"create pvc/a {volumeName:old-a}", "create pvc/b {volumeName:old-b}", "revert secret/a {a:1}", "swap stops 1: "}
	asked := []string{"create? pvc/a", "create? pvc/b", "revert secret/a"}
	half := func(fault string) []string {
		return []string{"create? pvc/a", "left out! pvc/b", "revert secret/a", "swap stops 1: deployments.apps/db also uses persistentvolumeclaims/b, " +
			"which can't be swapped, because " + fault, "stops"}
	}
	runChosen(t, []chosenTest{
		{"it needs consent", "", plain, append(slices.Clip(asked), "swap stops 1", "stops")},
		{"the consent", "--swap-disks", plain, swapped},
		{"the user keeps the new disks", "--exclude=pvc --exclude=secret", plain, nil},
		{"an operator must be stopped", "--swap-disks", started("deploy/db owner=pool/db", "Retain"), append(slices.Clip(asked), "swap stops 1", "stops")},
		{"the operator was stopped", "--swap-disks --assume-stopped", started("deploy/db owner=pool/db", "Retain"), swapped},
		{"a Job can't be stopped", "--swap-disks", started("job/db", "Retain"), append(slices.Clip(asked), "swap stops 1: jobs.batch/db uses a new disk", "stops")},
		{"one PV is not retained", "--swap-disks", started("deploy/db", "Delete"), half("its old PV old-b is not retained")},
		{"one PV was claimed", "--swap-disks", append(slices.Clip(plain), "put pv/old-b by=kube-controller-manager {spec: {claimRef: {uid: other}}}"), half("somebody")},
		{
			"one PVC is excluded", "--swap-disks --exclude=pvc/b", plain,
			[]string{"create? pvc/a", "revert secret/a", "swap stops 1: deployments.apps/db also uses", "stops"},
		},
		{
			"an operator's Pod uses a disk", "--swap-disks", append(slices.Clip(plain), "put pod/a by=operator owner=pool/db {spec: {volumes: [{persistentVolumeClaim: {claimName: a}}]}}"),
			append(slices.Clip(asked), "swap stops 1: pods/a uses a new disk", "stops"),
		},
		{"an interrupted swap", "--swap-disks", append(slices.Clip(plain), "put pvc/a by=keelsonctl-remove:1@2", "del pvc/a"), swapped},
		{
			"the user gives up an interrupted swap", "--swap-disks --exclude=pvc --exclude=secret",
			append(slices.Clip(plain), recorded),
			[]string{"swap stops 1: "},
		},
		{
			"a new disk can't be kept once its PVC is deleted", "--swap-disks --exclude=pvc --exclude=secret",
			append(slices.Clip(plain), recorded, "put pvc/a by=keelsonctl-remove:1@2", "del pvc/a"),
			[]string{"swap stops 1: deployments.apps/db also uses persistentvolumeclaims/a", "stops"},
		},
	})
}
