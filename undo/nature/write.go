// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package nature

import (
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Write is what the store has recorded about a write that changes more than a status.
type Write struct {
	Group, Resource string
	// Object is the object after the write, or before a deletion.
	Object  metav1.Object
	Creates bool
	// Managers may have made the write. Unnamed says that it may also have been made by a manager without an entry.
	Managers []string
	Unnamed  bool
	// Fields are the changed ones, if they are known.
	Fields []string
}

// ByControlPlane says whether a write is the routine work of Kubernetes itself. That of an operator never is, even on
// the operator's own objects, because a faulty operator may be what people are looking for.
func (w Write) ByControlPlane() bool {
	switch {
	case slices.ContainsFunc(w.Managers, func(manager string) bool { return !IsControlPlane(manager) }):
		return false
	case !w.Unnamed:
		return true
	case w.Group == "" && w.Resource == "pods" && slices.Contains(w.Fields, "spec.nodeName"):
		return true // only a binding sets the node later, and the scheduler leaves no entry for it
	case w.Creates && w.Group == "" && w.Resource == "serviceaccounts":
		// An object with nothing but a name has no managed fields. The controller manager creates such an account in
		// each namespace, and one for each of its controllers.
		return w.Object.GetName() == "default" || w.Object.GetNamespace() == metav1.NamespaceSystem
	}
	// Nothing records who deletes, so the deletion of any other object may be a mistake.
	return w.IsReplaceable()
}

// IsReplaceable says whether the control plane has made an object from another one, and would make it again. A new
// PVC would lack the data.
func (w Write) IsReplaceable() bool {
	entries := w.Object.GetManagedFields()
	byOthers := slices.ContainsFunc(entries, func(e metav1.ManagedFieldsEntry) bool {
		return e.Subresource != "status" && !IsControlPlane(e.Manager)
	})
	isPVC := w.Group == "" && w.Resource == "persistentvolumeclaims"
	isDerived := Of(w.Group, w.Resource, w.Object) == Derived
	return isDerived && len(entries) > 0 && !byOthers && !isPVC
}

// IsControlPlane is IsKubernetes with the kubelet, the scheduler, and the controllers that have names of their own.
func IsControlPlane(manager string) bool {
	others := []string{"kubelet", "kube-scheduler", "clusterrole-aggregation-controller"}
	return IsKubernetes(manager) || slices.Contains(others, manager) || strings.HasPrefix(manager, "api-priority-and-fairness-config-")
}

// HelmRelease returns the Helm release to which an object belongs. The name is empty if there is no such release.
func HelmRelease(o metav1.Object) (namespace, name string) {
	if labels := o.GetLabels(); labels["owner"] == "helm" { // the record of a release
		return o.GetNamespace(), labels["name"]
	}
	annotations := o.GetAnnotations()
	return annotations["meta.helm.sh/release-namespace"], annotations["meta.helm.sh/release-name"]
}
