// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package table

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

var pods = of(
	name[*corev1.Pod](),
	text("Ready", podReady),
	text("Status", podStatus),
	timed("Restarts", podRestarts),
	age[*corev1.Pod](),
	wide(textOr("IP", none, func(p *corev1.Pod) string { return p.Status.PodIP })),
	wide(textOr("Node", none, func(p *corev1.Pod) string { return p.Spec.NodeName })),
	wide(textOr("Nominated Node", none, func(p *corev1.Pod) string { return p.Status.NominatedNodeName })),
	wide(text("Readiness Gates", podGates)),
)

// progress is how far the start of a Pod has come.
type progress struct {
	// reached are the init containers up to the first one that holds up the others, and sidecars those of them that
	// stay.
	reached, sidecars []corev1.ContainerStatus
	// blocked says that the last one of reached holds up the others.
	blocked bool
	// main has the Pod's own containers, once they count.
	main        []corev1.ContainerStatus
	initialized bool
}

func progressOf(pod *corev1.Pod) (p progress) {
	for _, c := range pod.Status.InitContainerStatuses {
		sidecar := slices.ContainsFunc(pod.Spec.InitContainers, func(spec corev1.Container) bool {
			return spec.Name == c.Name && isSidecar(spec)
		})
		p.reached = append(p.reached, c)
		if sidecar {
			p.sidecars = append(p.sidecars, c)
		}
		startedSidecar := sidecar && ptr.Deref(c.Started, false)
		p.blocked = !succeeded(c) && !startedSidecar
		if p.blocked {
			break
		}
	}
	p.initialized = !p.blocked || hasCondition(pod, corev1.PodInitialized)
	if p.initialized {
		p.main = pod.Status.ContainerStatuses
	}
	return p
}

func isSidecar(c corev1.Container) bool {
	return ptr.Deref(c.RestartPolicy, "") == corev1.ContainerRestartPolicyAlways
}

func succeeded(c corev1.ContainerStatus) bool {
	return c.State.Terminated != nil && c.State.Terminated.ExitCode == 0
}

func serves(c corev1.ContainerStatus) bool { return c.Ready && c.State.Running != nil }

func hasCondition(pod *corev1.Pod, condition corev1.PodConditionType) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == condition && c.Status == corev1.ConditionTrue
	})
}

func count[T any](all []T, counts func(T) bool) (n int) {
	for _, one := range all {
		if counts(one) {
			n++
		}
	}
	return n
}

func podReady(pod *corev1.Pod) string {
	p := progressOf(pod)
	sidecars := count(p.sidecars, func(c corev1.ContainerStatus) bool {
		return c.Ready && ptr.Deref(c.Started, false) && !succeeded(c)
	})
	return fmt.Sprintf("%d/%d", sidecars+count(p.main, serves), count(pod.Spec.InitContainers, isSidecar)+len(pod.Spec.Containers))
}

// notRunningReason says why a container does not run. It is empty if the container runs, or gives no reason.
func notRunningReason(c corev1.ContainerStatus) string {
	switch end := c.State.Terminated; {
	case c.State.Waiting != nil:
		return c.State.Waiting.Reason
	case end == nil:
		return ""
	case end.Reason != "":
		return end.Reason
	case end.Signal != 0:
		return fmt.Sprint("Signal:", end.Signal)
	default:
		return fmt.Sprint("ExitCode:", end.ExitCode)
	}
}

func podStatus(pod *corev1.Pod) string {
	if pod.DeletionTimestamp != nil {
		if pod.Status.Reason == "NodeLost" {
			return "Unknown"
		}
		if pod.Status.Phase != corev1.PodSucceeded && pod.Status.Phase != corev1.PodFailed {
			return "Terminating"
		}
	}
	p := progressOf(pod)
	var first, failure string
	for _, c := range p.main {
		first = cmp.Or(first, notRunningReason(c))
		if c.State.Terminated != nil && !succeeded(c) {
			failure = cmp.Or(failure, notRunningReason(c))
		}
	}
	status := cmp.Or(first, p.pendingReason(pod), pod.Status.Reason, string(pod.Status.Phase))
	if status != "Completed" {
		return status
	}
	// One container has completed. The others say more.
	switch running := slices.ContainsFunc(p.main, serves); {
	case running && hasCondition(pod, corev1.PodReady):
		return "Running"
	case running:
		return cmp.Or(failure, "NotReady")
	}
	return cmp.Or(failure, status)
}

// pendingReason says what keeps the Pod's own containers from their start, if anything does.
func (p progress) pendingReason(pod *corev1.Pod) string {
	if p.blocked {
		last := len(p.reached) - 1
		if why := notRunningReason(p.reached[last]); why != "" && why != "PodInitializing" {
			return "Init:" + why
		}
		return fmt.Sprintf("Init:%d/%d", last, len(pod.Spec.InitContainers))
	}
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Reason == corev1.PodReasonSchedulingGated {
			return c.Reason
		}
	}
	return ""
}

func podRestarts(pod *corev1.Pod, now clock) string {
	p := progressOf(pod)
	counted := p.reached
	if p.initialized {
		counted = slices.Concat(p.sidecars, p.main)
	}
	var last time.Time
	restarts := 0
	for _, c := range counted {
		restarts += int(c.RestartCount)
		if end := c.LastTerminationState.Terminated; end != nil && end.FinishedAt.After(last) {
			last = end.FinishedAt.Time
		}
	}
	if restarts == 0 || last.IsZero() {
		return strconv.Itoa(restarts)
	}
	return fmt.Sprintf("%d (%s ago)", restarts, now.since(last))
}

func podGates(pod *corev1.Pod) string {
	gates := pod.Spec.ReadinessGates
	if len(gates) == 0 {
		return none
	}
	open := count(gates, func(g corev1.PodReadinessGate) bool { return hasCondition(pod, g.ConditionType) })
	return fmt.Sprintf("%d/%d", open, len(gates))
}
