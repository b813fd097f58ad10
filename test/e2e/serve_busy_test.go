// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"keelson.io/keelson/test/e2e/controlplane"
)

// busy changes a cluster at random. No step waits for the controllers, so they are at work at the recorded points in
// time.
type busy struct {
	t       *testing.T
	cluster *controlplane.Cluster
	rng     *rand.Rand
	defined bool // the buoys
}

func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

func (b *busy) run(format string, args ...any) {
	b.t.Helper()
	must(b.t, b.cluster, strings.Fields(fmt.Sprintf(format, args...))...)
}

func startBusy(t *testing.T, cluster *controlplane.Cluster, rng *rand.Rand) *busy {
	b := &busy{t: t, cluster: cluster, rng: rng}
	b.run("apply -f testdata/crd.yaml")
	awaitCRD(t, cluster, "anchors.harbor.example.com")
	b.run("create namespace attic")
	b.run("apply -n attic -f testdata/attic.yaml -f testdata/busy.yaml")
	return b
}

// step makes the changes before a point in time is recorded.
func (b *busy) step(n int) {
	node := fmt.Sprint("fake-node-", b.rng.IntN(3))
	pick(b.rng,
		func() { b.run("%s %s", pick(b.rng, "cordon", "uncordon"), node) },
		func() {
			b.run("label node %s --overwrite tier=front node-role.kubernetes.io/r%d= kubernetes.io/role=old", node, n%2)
		},
		func() { b.run("label node %s tier-", node) },
		func() { b.run("delete pods -n attic -l app=web --wait=false") },
		func() { b.run("delete pvc boxes -n attic --ignore-not-found --wait=false") },
		func() { b.run(`patch job queue -n attic -p {"spec":{"suspend":%v}}`, n%2 == 0) },
		func() {
			b.run(`patch service door -n attic --subresource=status -p {"status":{"loadBalancer":{"ingress":[{"ip":"192.0.2.%d"},{"hostname":"lb.example.com"}]}}}`, n)
		},
	)()
	if n%3 == 1 {
		b.changeBuoys(n)
	}
	b.run("delete pods -l step=s%d --wait=false", n-2)
	for i := range 8 {
		b.createPod(n, i)
	}
	b.run("create namespace short-%d", n)
	b.run("create deployment app -n short-%d --image=registry.example.com/app:1 --replicas=2", n)
	b.run("delete namespace short-%d --ignore-not-found --wait=false", n-2)
	b.run("set image deployment/web -n attic web=registry.example.com/web:%d", n+2)
}

// changeBuoys creates or deletes a CRD, and waits for discovery, which has no revision.
func (b *busy) changeBuoys(n int) {
	b.defined = !b.defined
	if b.defined {
		b.run("apply -f testdata/buoys.yaml")
	} else {
		b.run("delete -f testdata/buoys.yaml")
	}
	eventually(b.t, "discovery", func() error {
		if has := strings.Contains(must(b.t, b.cluster, "api-resources"), "buoys"); has != b.defined {
			return fmt.Errorf("it has the buoys: %v", has)
		}
		return nil
	})
	for i := 0; b.defined && i < 3; i++ {
		spec := pick(b.rng, `{"colour":"red","lit":true,"due":"2020-01-01T00:00:00Z"}`, `{"due":"2999-01-01T00:00:00Z"}`, `{"colour":"green","due":"soon"}`)
		body := fmt.Sprintf(`{"apiVersion":"sea.example.com/v1","kind":"Buoy","metadata":{"name":"b%d-%d"},"spec":%s}`, n, i, spec)
		check(b.t, b.cluster.Client().CoreV1().RESTClient().Post().AbsPath("/apis/sea.example.com/v1/buoys").Body([]byte(body)).Do(b.t.Context()).Error())
	}
}

// createPod creates a Pod that no scheduler takes, with a random status. Some outlive their deletion.
func (b *busy) createPod(step, i int) {
	rng := b.rng
	always := corev1.ContainerRestartPolicyAlways
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("odd-%d-%d", step, i), Labels: map[string]string{"step": fmt.Sprint("s", step)}},
		Spec:       corev1.PodSpec{SchedulerName: "nobody", ReadinessGates: pick(rng, nil, []corev1.PodReadinessGate{{ConditionType: "example.com/open"}})},
	}
	if rng.IntN(8) == 0 {
		pod.Finalizers = []string{"example.com/hold"}
	}
	status := corev1.PodStatus{Phase: pick(rng, corev1.PodPending, corev1.PodRunning, corev1.PodFailed), Reason: pick(rng, "", "", "Evicted", "NodeLost")}
	for n := range rng.IntN(3) {
		c := corev1.Container{Name: fmt.Sprint("init-", n), Image: "init", RestartPolicy: pick(rng, nil, &always)}
		pod.Spec.InitContainers = append(pod.Spec.InitContainers, c)
		status.InitContainerStatuses = append(status.InitContainerStatuses, b.containerStatus(c))
	}
	for n := range 1 + rng.IntN(3) {
		c := corev1.Container{Name: fmt.Sprint("main-", n), Image: "main"}
		pod.Spec.Containers = append(pod.Spec.Containers, c)
		status.ContainerStatuses = append(status.ContainerStatuses, b.containerStatus(c))
	}
	if env.options.Kubernetes.Minor() < showsLaterFailureSince {
		completeLaterFailures(status.ContainerStatuses)
	}
	for _, kind := range []corev1.PodConditionType{corev1.PodInitialized, corev1.PodReady, "example.com/open"} {
		status.Conditions = append(status.Conditions, corev1.PodCondition{Type: kind, Status: pick(rng, corev1.ConditionTrue, corev1.ConditionFalse)})
	}
	if rng.IntN(4) == 0 {
		status.ContainerStatuses = nil
		status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonSchedulingGated}}
	}
	pods := b.cluster.Client().CoreV1().Pods(metav1.NamespaceDefault)
	pod, err := pods.Create(b.t.Context(), pod, metav1.CreateOptions{})
	check(b.t, err)
	status.QOSClass = pod.Status.QOSClass
	pod.Status = status
	pod.ResourceVersion = ""
	_, err = pods.UpdateStatus(b.t.Context(), pod, metav1.UpdateOptions{})
	check(b.t, err)
}

// showsLaterFailureSince is the first minor version of Kubernetes whose column STATUS shows the failure of a container
// that follows a completed one. Earlier versions show Completed or NotReady. keelsonctl serve always shows the failure.
const showsLaterFailureSince = 35

// completeLaterFailures lets each container complete that has failed and follows a completed one.
func completeLaterFailures(containers []corev1.ContainerStatus) {
	followsCompleted := false
	for _, c := range containers {
		switch end := c.State.Terminated; {
		case end == nil:
		case end.ExitCode == 0:
			followsCompleted = true
		case followsCompleted:
			*end = corev1.ContainerStateTerminated{Reason: "Completed"}
		}
	}
}

func (b *busy) containerStatus(c corev1.Container) corev1.ContainerStatus {
	rng := b.rng
	started := rng.IntN(3) > 0
	s := corev1.ContainerStatus{Name: c.Name, Image: c.Image, Ready: rng.IntN(3) > 0, Started: &started, RestartCount: pick[int32](rng, 0, 0, 2)}
	s.State = pick(rng,
		corev1.ContainerState{Running: &corev1.ContainerStateRunning{}},
		corev1.ContainerState{Running: &corev1.ContainerStateRunning{}},
		corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: pick(rng, "", "PodInitializing", "CrashLoopBackOff")}},
		corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Reason: "Completed"}},
		corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 137, Signal: pick[int32](rng, 0, 9), Reason: pick(rng, "", "OOMKilled")}},
	)
	if rng.IntN(2) == 0 {
		s.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: 1, FinishedAt: metav1.NewTime(time.Now().Add(-time.Hour))}
	}
	return s
}
