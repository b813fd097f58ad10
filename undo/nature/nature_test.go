// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package nature

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"keelson.io/keelson/registry/object/manifest"
)

func TestTableHasAllBuiltins(t *testing.T) {
	for _, r := range manifest.Builtins() {
		if OfResource(r.Group, r.Plural) == Custom {
			t.Errorf("the table lacks %s of the group %q", r.Plural, r.Group)
		}
	}
}

func TestOf(t *testing.T) {
	by := func(manager string, operation metav1.ManagedFieldsOperationType, subresource string) metav1.ObjectMeta {
		return metav1.ObjectMeta{ManagedFields: []metav1.ManagedFieldsEntry{{Manager: manager, Operation: operation, Subresource: subresource}}}
	}
	const apply = metav1.ManagedFieldsOperationApply
	const update = metav1.ManagedFieldsOperationUpdate
	owned := by("helm", apply, "")
	owned.OwnerReferences = []metav1.OwnerReference{{Controller: new(true)}}
	release := by("terraform-provider-helm", update, "")
	release.Labels = map[string]string{"owner": "helm"}
	for _, c := range []struct {
		group, resource string
		object          metav1.ObjectMeta
		want            Nature
	}{
		{"apps", "deployments", by("anybody", update, ""), Declared},
		{"apps", "replicasets", owned, Derived},
		{"", "nodes", by("kubectl", apply, ""), Record},
		{"", "endpoints", by("kubectl-create", update, ""), Declared},
		{"", "endpoints", by("patroni", update, ""), Unproven},
		{"", "endpoints", by("kube-controller-manager", update, ""), Derived},
		{"", "configmaps", by("kube-apiserver", update, ""), Derived},
		{"", "configmaps", metav1.ObjectMeta{Annotations: map[string]string{"control-plane.alpha.kubernetes.io/leader": "{}"}}, Record},
		{"", "secrets", by("sealer", update, ""), Unproven},
		{"", "configmaps", by("kubeadm", update, ""), Unproven},
		{"", "configmaps", by("kubectl-edit", update, ""), Declared},
		{"", "secrets", release, Declared},
		{"", "secrets", metav1.ObjectMeta{}, Declared},
		{"rbac.authorization.k8s.io", "clusterroles", by("kube-apiserver", update, ""), Declared},
		{"apiregistration.k8s.io", "apiservices", metav1.ObjectMeta{Labels: map[string]string{"kube-aggregator.kubernetes.io/automanaged": "true"}}, Derived},
		{"example.com", "nodes", by("flux", apply, ""), Declared},
		{"example.com", "pools", metav1.ObjectMeta{Annotations: map[string]string{"meta.helm.sh/release-name": "x"}}, Declared},
		{"example.com", "addresses", by("ipam", update, ""), Unproven},
		{"example.com", "addresses", by("ipam", apply, "status"), Unproven},
		{"example.com", "addresses", by("kubectl-edit", update, ""), Unproven},
		{"example.com", "addresses", owned, Derived},
	} {
		if got := Of(c.group, c.resource, &c.object); got != c.want {
			t.Errorf("%s.%s with %+v is %d, want %d", c.resource, c.group, c.object, got, c.want)
		}
	}
}
