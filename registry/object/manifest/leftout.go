// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"regexp"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// LeftOut says why a deleted object should not be created again, as far as the object itself tells.
func LeftOut(o *unstructured.Unstructured) Reason {
	group := groupOf(o)
	kind := o.GetKind()
	switch {
	case group == "" && kind == "Event", group == "coordination.k8s.io":
		return Transient
	case group == "" && kind == "Pod" && podHasEnded(o):
		return Finished
	case group == "batch" && kind == "Job" && jobHasEnded(o):
		return Finished
	case runHasEnded(o), requestIsAnswered(o):
		return Finished
	case strings.HasSuffix(group, "snapshot.storage.k8s.io") && snapshotIsTaken(o):
		return Taken // of a volume or, in the group groupsnapshot.storage.k8s.io, of several
	}
	owner := metav1.GetControllerOfNoCopy(o)
	ownedByPod := owner != nil && owner.APIVersion == "v1" && owner.Kind == "Pod"
	switch {
	case group == "" && kind == "Secret":
		return "" // a controller would create it with other content
	case group == "" && kind == "PersistentVolumeClaim" && !ownedByPod:
		return "" // a controller would create it with an empty volume, which is right only for a Pod's ephemeral one
	case owner != nil:
		return Controlled
	}
	if isBlankAccount(o) || byControllerManager(o) {
		return Controlled
	}
	return ""
}

// isBlankAccount says whether an object is the ServiceAccount that each namespace gets, as it was made.
func isBlankAccount(o *unstructured.Unstructured) bool {
	if groupOf(o) != "" || o.GetKind() != "ServiceAccount" || o.GetName() != "default" {
		return false
	}
	for field := range o.Object {
		if field != "apiVersion" && field != "kind" && field != "metadata" {
			return false
		}
	}
	return len(o.GetLabels())+len(o.GetAnnotations()) == 0
}

// podHasEnded says whether a Pod had ended before it was deleted. The kubelet ends each Pod in the course of its
// deletion. kube-apiserver gives only running Pods time for that.
func podHasEnded(o *unstructured.Unstructured) bool {
	grace := o.GetDeletionGracePeriodSeconds()
	if grace != nil && *grace != 0 {
		return false
	}
	phase := text(o, "status", "phase")
	return phase == "Succeeded" || phase == "Failed"
}

func jobHasEnded(o *unstructured.Unstructured) bool {
	conditions, _, _ := unstructured.NestedSlice(o.Object, "status", "conditions")
	return slices.ContainsFunc(conditions, func(condition any) bool {
		c, _ := condition.(map[string]any)
		terminal := c["type"] == "Complete" || c["type"] == "Failed"
		return terminal && c["status"] == "True"
	})
}

// requestIsAnswered says whether a CertificateRequest or an ACME Order of cert-manager has ended. A new one would be
// signed again, and count toward the CA's rate limit.
func requestIsAnswered(o *unstructured.Unstructured) bool {
	hasAnswer := text(o, "status", "certificate") != "" || text(o, "status", "failureTime") != ""
	return hasAnswer && slices.Contains([]string{"cert-manager.io", "acme.cert-manager.io"}, groupOf(o))
}

// snapshotIsTaken says whether Kubernetes has taken a snapshot. A VolumeSnapshotContent with a handle is for a snapshot
// that existed already. The time is a number in a VolumeSnapshotContent, and a text in the other kinds.
func snapshotIsTaken(o *unstructured.Unstructured) bool {
	at, _, _ := unstructured.NestedFieldNoCopy(o.Object, "status", "creationTime")
	return at != nil && text(o, "spec", "source", "snapshotHandle") == ""
}

var (
	// restores matches the kinds of restores, and not those of their settings, such as RestorePlan.
	restores = regexp.MustCompile("Restore(Job|Session|Batch)?$")
	// runs matches the kinds whose names say that they run once. Only for these, a success or a failure is an end.
	runs = regexp.MustCompile("(Backup|Job|Run|Workflow|Migration|SparkApplication)$")
	// endTime matches the name of the time at which the whole object has ended, and not its last run or one of its
	// parts.
	endTime = regexp.MustCompile("^(complet(ed|ion)|finish(ed)?|stop(ped)?|end(ed)?)(At|Time|Timestamp)?$")
	// endState matches the last state of a run.
	endState = regexp.MustCompile("(?i)^(completed?|finished|succeeded|success(ful)?|done|failed|error|cancell?ed|aborted)$")
)

// runHasEnded says whether a custom resource stands for something that ran once, such as a PipelineRun of Tekton or a
// Restore of Velero, and has ended. Without its status, its controller would take it for a new one. Kubernetes has no
// field for that, so the words of the status count. What is left out by mistake can be asked for; a run can't be
// undone.
func runHasEnded(o *unstructured.Unstructured) bool {
	status, _ := o.Object["status"].(map[string]any)
	// A restore replaces data, so one that has begun is enough.
	if restores.MatchString(o.GetKind()) && len(status) > 0 {
		return true
	}
	for name, value := range status {
		if at, _ := value.(string); endTime.MatchString(name) {
			if _, err := time.Parse(time.RFC3339, at); err == nil {
				return true
			}
		}
	}
	isCustomRun := runs.MatchString(o.GetKind()) && strings.Contains(groupOf(o), ".")
	if !isCustomRun {
		return false
	}
	return stateHasEnded(status) || jobHasEnded(o)
}

// stateHasEnded looks at the fields whose names end in phase or state.
func stateHasEnded(status map[string]any) bool {
	for name, value := range status {
		name = strings.ToLower(name)
		if !strings.HasSuffix(name, "phase") && !strings.HasSuffix(name, "state") {
			continue
		}
		word, _ := value.(string)
		if inner, _ := value.(map[string]any); endState.MatchString(word) || stateHasEnded(inner) {
			return true
		}
	}
	return false
}

// byControllerManager says whether nobody but Kubernetes' controller manager has written an object, such as the
// ConfigMap kube-root-ca.crt. In k3s, the controller manager has another name.
func byControllerManager(o *unstructured.Unstructured) bool {
	entries := managedFields(o)
	return len(entries) > 0 && !slices.ContainsFunc(entries, func(e map[string]any) bool {
		return e["manager"] != "kube-controller-manager" && e["manager"] != "k3s"
	})
}
