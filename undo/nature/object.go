// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package nature

import (
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// Of returns the nature of an object of a resource.
func Of(group, resource string, o metav1.Object) Nature {
	n := OfResource(group, resource)
	r := schema.GroupResource{Group: group, Resource: resource}
	switch {
	case n == Record:
		return Record
	case metav1.GetControllerOfNoCopy(o) != nil:
		return Derived
	case n == Declared && isKept(r, o):
		return Derived
	case n == Declared && o.GetAnnotations()["control-plane.alpha.kubernetes.io/leader"] != "": // it serves as a Lease
		return Record
	case n == Declared && isProgramsData(r, o):
		return Unproven
	case n == Declared, IsDeployed(o):
		return Declared
	case n == Derived && byKubernetes(o):
		return Derived
	}
	return Unproven
}

// isKept says whether a controller in kube-apiserver keeps an object up to date. Its roles and classes are not among
// these: it makes them only when it starts.
func isKept(resource schema.GroupResource, o metav1.Object) bool {
	switch resource.String() {
	case "apiservices.apiregistration.k8s.io":
		return o.GetLabels()["kube-aggregator.kubernetes.io/automanaged"] != ""
	case "configmaps":
		return byKubernetes(o)
	}
	return false
}

// isProgramsData says whether only programs have written a Secret or a ConfigMap. They keep keys and state there.
func isProgramsData(resource schema.GroupResource, o metav1.Object) bool {
	isData := resource.String() == "secrets" || resource.String() == "configmaps"
	entries := o.GetManagedFields()
	byPerson := slices.ContainsFunc(entries, func(e metav1.ManagedFieldsEntry) bool { return DeclaresData(resource, e.Manager, string(e.Operation)) })
	return isData && len(entries) > 0 && !byPerson && !hasMark(o)
}

// DeclaresData is IsPerson for a Secret or a ConfigMap. The server-side apply of a Secret proves nothing: that is how
// cert-manager renews a certificate.
func DeclaresData(resource schema.GroupResource, manager, operation string) bool {
	if resource.String() == "secrets" {
		return IsKnownTool(manager)
	}
	return IsPerson(manager, operation)
}

// IsPerson says whether an entry of the managed fields is that of a person, or of a tool for deployments.
func IsPerson(manager, operation string) bool {
	return IsKnownTool(manager) || Deploys(manager, operation)
}

// IsKnownTool says whether the name of a field manager is that of a person's tool, or of a tool for deployments.
func IsKnownTool(manager string) bool {
	return strings.HasPrefix(manager, "kubectl") || strings.HasPrefix(manager, "keelsonctl") || isDeployer(manager)
}

// byKubernetes says whether nobody but the control plane has written an object.
func byKubernetes(o metav1.Object) bool {
	entries := o.GetManagedFields()
	return len(entries) > 0 && !slices.ContainsFunc(entries, func(e metav1.ManagedFieldsEntry) bool { return !IsKubernetes(e.Manager) })
}

// IsKubernetes says whether a field manager is the control plane itself.
func IsKubernetes(manager string) bool {
	return manager == "kube-apiserver" || manager == "kube-controller-manager" || manager == "k3s"
}

// marks are annotations that tools put on what they deploy.
var marks = []string{
	"kubectl.kubernetes.io/last-applied-configuration", "meta.helm.sh/release-name", "helm.sh/hook", "argocd.argoproj.io/tracking-id",
	"kapp.k14s.io/identity", "objectset.rio.cattle.io/owner-name",
}

func hasMark(o metav1.Object) bool {
	annotations := o.GetAnnotations()
	if slices.ContainsFunc(marks, func(mark string) bool { return annotations[mark] != "" }) {
		return true
	}
	return o.GetLabels()["owner"] == "helm" // the record of a release, whichever program has run Helm
}

// IsDeployed says whether an object shows that a person or a tool for deployments has written it.
func IsDeployed(o metav1.Object) bool {
	return hasMark(o) || slices.ContainsFunc(o.GetManagedFields(), func(e metav1.ManagedFieldsEntry) bool {
		return e.Subresource == "" && Deploys(e.Manager, string(e.Operation))
	})
}

// deployers are the field managers of tools that deploy. "kubectl edit" and the like are not among them: a person may
// fix a record by hand.
var deployers = []string{
	"kubectl-create", "kubectl-client-side-apply", "kubectl-replace", "kubectl-run", "kubectl-expose",
	"argocd-controller", "kustomize-controller", "flux", "terraform",
}

func isDeployer(manager string) bool {
	name := strings.ToLower(manager)
	return slices.Contains(deployers, name) || strings.HasPrefix(name, "helm") || strings.HasPrefix(name, "pulumi-kubernetes")
}

// Deploys says whether an entry of the managed fields is that of a deployment.
func Deploys(manager, operation string) bool {
	if operation == string(metav1.ManagedFieldsOperationApply) {
		return !IsKubernetes(manager)
	}
	return isDeployer(manager)
}
