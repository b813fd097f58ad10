// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package table

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"
)

var deployments = withTemplate(
	func(d *appsv1.Deployment) (*corev1.PodSpec, *metav1.LabelSelector) {
		return &d.Spec.Template.Spec, d.Spec.Selector
	},
	name[*appsv1.Deployment](),
	text("Ready", func(d *appsv1.Deployment) string { return ratio(d.Status.ReadyReplicas, d.Spec.Replicas) }),
	number("Up-to-date", func(d *appsv1.Deployment) int32 { return d.Status.UpdatedReplicas }),
	number("Available", func(d *appsv1.Deployment) int32 { return d.Status.AvailableReplicas }),
	age[*appsv1.Deployment](),
)

var replicaSets = withTemplate(
	func(r *appsv1.ReplicaSet) (*corev1.PodSpec, *metav1.LabelSelector) {
		return &r.Spec.Template.Spec, r.Spec.Selector
	},
	name[*appsv1.ReplicaSet](),
	number("Desired", func(r *appsv1.ReplicaSet) int32 { return ptr.Deref(r.Spec.Replicas, 1) }),
	number("Current", func(r *appsv1.ReplicaSet) int32 { return r.Status.Replicas }),
	number("Ready", func(r *appsv1.ReplicaSet) int32 { return r.Status.ReadyReplicas }),
	age[*appsv1.ReplicaSet](),
)

var statefulSets = of(
	name[*appsv1.StatefulSet](),
	text("Ready", func(s *appsv1.StatefulSet) string { return ratio(s.Status.ReadyReplicas, s.Spec.Replicas) }),
	age[*appsv1.StatefulSet](),
	wide(text("Containers", func(s *appsv1.StatefulSet) string { return containers(&s.Spec.Template.Spec) })),
	wide(text("Images", func(s *appsv1.StatefulSet) string { return images(&s.Spec.Template.Spec) })),
)

var daemonSets = withTemplate(
	func(d *appsv1.DaemonSet) (*corev1.PodSpec, *metav1.LabelSelector) {
		return &d.Spec.Template.Spec, d.Spec.Selector
	},
	name[*appsv1.DaemonSet](),
	number("Desired", func(d *appsv1.DaemonSet) int32 { return d.Status.DesiredNumberScheduled }),
	number("Current", func(d *appsv1.DaemonSet) int32 { return d.Status.CurrentNumberScheduled }),
	number("Ready", func(d *appsv1.DaemonSet) int32 { return d.Status.NumberReady }),
	number("Up-to-date", func(d *appsv1.DaemonSet) int32 { return d.Status.UpdatedNumberScheduled }),
	number("Available", func(d *appsv1.DaemonSet) int32 { return d.Status.NumberAvailable }),
	text("Node Selector", func(d *appsv1.DaemonSet) string { return labels.FormatLabels(d.Spec.Template.Spec.NodeSelector) }),
	age[*appsv1.DaemonSet](),
)

var jobs = withTemplate(
	func(j *batchv1.Job) (*corev1.PodSpec, *metav1.LabelSelector) {
		return &j.Spec.Template.Spec, j.Spec.Selector
	},
	name[*batchv1.Job](),
	text("Status", jobStatus),
	text("Completions", jobCompletions),
	timed("Duration", jobDuration),
	age[*batchv1.Job](),
)

var cronJobs = withTemplate(
	func(c *batchv1.CronJob) (*corev1.PodSpec, *metav1.LabelSelector) {
		return &c.Spec.JobTemplate.Spec.Template.Spec, c.Spec.JobTemplate.Spec.Selector
	},
	name[*batchv1.CronJob](),
	text("Schedule", func(c *batchv1.CronJob) string { return c.Spec.Schedule }),
	text("Timezone", func(c *batchv1.CronJob) string { return ptr.Deref(c.Spec.TimeZone, none) }),
	text("Suspend", func(c *batchv1.CronJob) string {
		if ptr.Deref(c.Spec.Suspend, false) {
			return "True"
		}
		return "False"
	}),
	number("Active", func(c *batchv1.CronJob) int { return len(c.Status.Active) }),
	timed("Last Schedule", func(c *batchv1.CronJob, now clock) string {
		if c.Status.LastScheduleTime == nil {
			return none
		}
		return now.since(c.Status.LastScheduleTime.Time)
	}),
	age[*batchv1.CronJob](),
)

// withTemplate is of, with the wide columns about the Pods that an object makes.
func withTemplate[T Object](template func(T) (*corev1.PodSpec, *metav1.LabelSelector), columns ...column[T]) Table {
	ofSpec := func(title string, cell func(*corev1.PodSpec) string) column[T] {
		return wide(text(title, func(o T) string {
			spec, _ := template(o)
			return cell(spec)
		}))
	}
	selector := wide(text("Selector", func(o T) string {
		_, selector := template(o)
		return metav1.FormatLabelSelector(selector)
	}))
	return of(append(columns, ofSpec("Containers", containers), ofSpec("Images", images), selector)...)
}

// joined returns a text for each element, with commas between them.
func joined[T any](all []T, show func(T) string) string {
	texts := make([]string, len(all))
	for i, one := range all {
		texts[i] = show(one)
	}
	return strings.Join(texts, ",")
}

func containers(spec *corev1.PodSpec) string {
	return joined(spec.Containers, func(c corev1.Container) string { return c.Name })
}

func images(spec *corev1.PodSpec) string {
	return joined(spec.Containers, func(c corev1.Container) string { return c.Image })
}

func ratio(has int32, wants *int32) string { return fmt.Sprintf("%d/%d", has, ptr.Deref(wants, 1)) }

func jobStatus(job *batchv1.Job) string {
	first := func(conditions ...batchv1.JobConditionType) string {
		for _, wanted := range conditions {
			if slices.ContainsFunc(job.Status.Conditions, func(c batchv1.JobCondition) bool {
				return c.Type == wanted && c.Status == corev1.ConditionTrue
			}) {
				return string(wanted)
			}
		}
		return ""
	}
	ongoing := first(batchv1.JobSuspended, batchv1.JobFailureTarget, batchv1.JobSuccessCriteriaMet)
	return cmp.Or(first(batchv1.JobComplete, batchv1.JobFailed), terminating(job), ongoing, "Running")
}

func jobCompletions(job *batchv1.Job) string {
	done := ratio(job.Status.Succeeded, job.Spec.Completions)
	if workers := ptr.Deref(job.Spec.Parallelism, 0); job.Spec.Completions == nil && workers > 1 {
		return fmt.Sprintf("%s of %d", done, workers)
	}
	return done
}

func jobDuration(job *batchv1.Job, now clock) string {
	if job.Status.StartTime == nil {
		return ""
	}
	if job.Status.CompletionTime != nil {
		now = clock(job.Status.CompletionTime.Time)
	}
	return now.since(job.Status.StartTime.Time)
}
