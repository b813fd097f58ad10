// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package chart

import (
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"keelson.io/keelson/test/harness"
)

const (
	upgrade = "helm upgrade keelson $CHART -n keelson --reuse-values "
	rolled  = "kubectl -n keelson rollout status statefulset/keelson"
)

// TestUpgrades wants no upgrade to stop a second member, and the manual's commands to end although nodes are dead.
func TestUpgrades(t *testing.T) {
	t.Parallel()
	k := startKubernetes(t)
	for name, test := range map[string]func(*testing.T, *kubernetes){
		"from the release": fromRelease, "a member is down": memberIsDown, "the last members are down": lastAreDown,
		"a member ends": memberEnds, "repair": repair, "lost volume": lostVolume, "lost quorum": lostQuorum,
		"task waits": taskWaits,
	} {
		t.Run(name, func(t *testing.T) { test(t, k) })
	}
}

// TestValuesOfOlderChart renders without the values that an older chart lacked, as an upgrade with --reuse-values does.
func TestValuesOfOlderChart(t *testing.T) {
	t.Parallel()
	all := render(t, "keelson", `tls: {source: none}, updateStrategy: null, rehearsal: null, maintenance: {at: null}`)
	strategy := decode[appsv1.StatefulSet](t, all, "StatefulSet")[0].Spec.UpdateStrategy.Type
	if strategy != appsv1.RollingUpdateStatefulSetStrategyType {
		t.Errorf("the update strategy is %q", strategy)
	}
}

func releasedChart(t *testing.T) string {
	return harness.Source(t, harness.PreviousRelease) + "/manifests/helm/keelson"
}

// wantReplaced waits until no old Pod is left and all are ready, and checks that they have gone one at a time.
func (r *release) wantReplaced(old map[string]*corev1.Pod) {
	r.t.Helper()
	r.run(rolled)
	for name, p := range r.pods() {
		if p.UID == old[name].UID {
			r.t.Errorf("%s is the old Pod", name)
		}
	}
	if len(r.seconds) > 0 {
		r.t.Errorf("stopped while another member was down: %v", r.seconds)
	}
}

func fromRelease(t *testing.T, k *kubernetes) {
	r := k.install(t, releasedChart(t), 3)
	old := r.pods()
	r.run(manual(t, "Upgrade")...)
	r.wantReplaced(old)
	old = r.pods()
	r.run("helm rollback keelson -n keelson")
	r.wantReplaced(old)
}

func memberIsDown(t *testing.T, k *kubernetes) {
	for _, c := range []struct{ replicas, down int }{{3, 0}, {3, 1}, {5, 3}} {
		r := k.install(t, chart, c.replicas)
		r.fail(c.down)
		for _, values := range []string{"quota=4Gi", "image.tag=next", "podAnnotations.a=b", "replicas=5,podLabels.a=b"} {
			r.refused(upgrade+"--set "+values, fmt.Sprint("another member is down: keelson-", c.down))
		}
		r.run(upgrade + "--set service.annotations.a=b") // restarts nothing
	}
}

// lastAreDown is the state after an upgrade with wrong values, which the next one must be able to repair.
func lastAreDown(t *testing.T, k *kubernetes) {
	for _, replicas := range []int{1, 3} {
		r := k.install(t, chart, replicas)
		r.fail(replicas - 1)
		old := r.pods()
		r.run(upgrade + "--set quota=4Gi")
		r.wantReplaced(old)
	}
}

// memberEnds has a Pod that is still ready but ends, and then one that is missing.
func memberEnds(t *testing.T, k *kubernetes) {
	r := k.install(t, chart, 3)
	r.dead[r.member(0).Spec.NodeName] = true
	r.run("kubectl -n keelson delete pod keelson-0 --wait=false")
	r.refused(upgrade+"--set quota=4Gi", "another member is down: keelson-0")
	r.run(`kubectl -n keelson patch pvc data-keelson-0 -p '{"metadata": {"finalizers": ["example.com/hold"]}}'`,
		"kubectl -n keelson delete pvc/data-keelson-0 pod/keelson-0 --force --wait=false")
	r.refused(upgrade+"--set quota=4Gi", "another member is down: keelson-0")
}

func repair(t *testing.T, k *kubernetes) {
	for _, fromOlderChart := range []bool{false, true} {
		r := k.install(t, chart, 3)
		if fromOlderChart { // it named no strategy, so Kubernetes has added this field
			r.run(`kubectl -n keelson patch statefulset keelson -p '{"spec": {"updateStrategy": {"rollingUpdate": {"partition": 0}}}}'`)
		}
		steps := manual(t, "Upgrade while a member is down")
		r.fail(0)
		old := r.pods()
		r.refused(upgrade+"--set quota=4Gi", "set updateStrategy=OnDelete")
		if fromOlderChart {
			patch, _, _ := strings.Cut(r.refused(steps[0], "which restarts nothing: "), "\n")
			r.run(patch)
		}
		r.run(steps[0])
		r.refused(steps[2], "another member is down: keelson-0")
		// A Pod ends at once here. If it is replaced between kubectl's get and its list, kubectl waits for ever.
		r.run(steps[1] + " --wait=false")
		r.awaitReady()
		if r.member(0).Spec.Containers[0].Resources.Limits.Memory().IsZero() || r.member(2).UID != old["keelson-2"].UID {
			t.Error("member 0, and no other, must have the new values")
		}
		r.run(steps[2])
		r.wantReplaced(old)
	}
}

// removePods follows the manual for dead nodes, which has member 1.
func (r *release) removePods(members ...int) {
	r.t.Helper()
	for _, i := range members {
		for _, line := range manual(r.t, "A node is dead") {
			r.run(strings.ReplaceAll(line, "keelson-1", fmt.Sprint("keelson-", i)))
		}
		r.await("the Pod has a successor", func() bool { return r.member(i) != nil })
	}
}

func (r *release) awaitReady() {
	r.t.Helper()
	for i := range 3 {
		r.await(fmt.Sprint("member ", i, " is ready"), func() bool {
			p := r.member(i)
			return p != nil && isReady(p)
		})
	}
}

func lostVolume(t *testing.T, k *kubernetes) {
	r := k.install(t, chart, 3)
	r.loseNodes(1)
	r.removePods(1)
	r.run(manual(t, "A volume is lost")...)
	r.awaitReady()
}

func lostQuorum(t *testing.T, k *kubernetes) {
	r := k.install(t, chart, 3)
	r.loseNodes(0, 2)
	r.removePods(0, 2)
	steps := manual(t, "The quorum is lost")
	r.run(steps[0], "kubectl -n keelson wait job/keelson-maintenance --for=condition=Complete")
	r.run(steps[1:]...)
	r.awaitReady()
}

// taskWaits skips the manual's step for dead nodes, whose Pods Kubernetes has evicted. The chart names the command.
func taskWaits(t *testing.T, k *kubernetes) {
	r := k.install(t, chart, 3)
	steps := manual(t, "The quorum is lost")
	r.loseNodes(0, 2)
	r.run("kubectl -n keelson delete pod keelson-0 keelson-2 --wait=false --grace-period=1")
	r.await("the grace period is over", func() bool {
		out, _ := r.try(steps[0] + " --dry-run=server")
		return strings.Contains(out, "keelson-0 keelson-2 --force")
	})
	force, _, _ := strings.Cut(r.refused(steps[0], `run "`), `"`)
	r.run(force)
	r.run(steps...)
	r.awaitReady()
}
