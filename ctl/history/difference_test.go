// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"cmp"
	"encoding/json"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"keelson.io/keelson/registry"
)

const controllerManager = "kube-controller-manager"

// described is a write for TestWhatIsByAController.
type described struct {
	operation, object, manager string // object is RESOURCE/NAMESPACE/NAME
	entries                    string // the managed fields, each as MANAGER or MANAGER/SUBRESOURCE
	owned                      bool
	changed                    string // spec or status
}

func (d described) details(t *testing.T) Details {
	t.Helper()
	parts := strings.Split(d.object, "/")
	plural, group, _ := strings.Cut(parts[0], ".")
	meta := metav1.ObjectMeta{Namespace: parts[1], Name: parts[2], Generation: 1}
	for entry := range strings.FieldsSeq(d.entries) {
		manager, subresource, _ := strings.Cut(entry, "/")
		meta.ManagedFields = append(meta.ManagedFields, metav1.ManagedFieldsEntry{Manager: manager, Subresource: subresource, Operation: "Update"})
	}
	if d.owned {
		meta.OwnerReferences = []metav1.OwnerReference{{Controller: &d.owned}}
	}
	object := map[string]any{"apiVersion": "v1", "kind": "Some", "metadata": &meta, "spec": "old", "status": map[string]int{"ready": 1}}
	before, errBefore := json.Marshal(object)
	if d.changed == "spec" {
		object["spec"] = "new"
		meta.Generation++
	} else {
		object["status"] = map[string]int{"ready": 2}
	}
	after, errAfter := json.Marshal(object)
	if err := cmp.Or(errBefore, errAfter); err != nil {
		t.Fatal(err)
	}
	switch d.operation {
	case "create":
		before = nil
	case "delete":
		after = nil
	}
	key := registry.Key{Group: group, Resource: plural, Namespace: meta.Namespace, Name: meta.Name}
	return Describe(key, &Edit{Operation: d.operation, Manager: d.manager}, before, after)
}

func TestWhatIsByAController(t *testing.T) {
	const (
		deployment = "deployments.apps/shop/web"
		deployed   = "helm " + controllerManager + "/status"
		deletion   = "(deletion)"
	)
	routine := map[string]described{
		"a controller's account":      {"create", "serviceaccounts/kube-system/job-controller", UnknownWriter, "", false, ""},
		"a namespace's account":       {"create", "serviceaccounts/shop/default", UnknownWriter, "", false, ""},
		"an aggregated role":          {"update", "clusterroles.rbac.authorization.k8s.io//edit", "clusterrole-aggregation-controller", "", false, "spec"},
		"an operator's status":        {"update", "dbs.example.com/shop/db", "operator", "helm operator/status", false, "status"},
		"a status right after Helm":   {"update", deployment, "helm or " + controllerManager, deployed, false, "status"},
		"a status that loses a field": {"update", deployment, controllerManager + " or (unknown)", deployed, false, "status"},
		"an autoscaler's replicas":    {"update", deployment, controllerManager, deployed + " " + controllerManager + "/scale", false, "spec"},
		"the end of a rollout's Pod":  {"delete", "pods/shop/web-1", deletion, controllerManager + " calico/status", true, ""},
		"an operator's Lease":         {"update", "leases.coordination.k8s.io/shop/leader", "operator", "operator", false, "spec"},
	}
	mistakes := map[string]described{
		"a person's empty account":      {"create", "serviceaccounts/shop/robot", UnknownWriter, "", false, ""},
		"Helm's account in kube-system": {"create", "serviceaccounts/kube-system/cni", "helm", "helm", false, ""},
		"a deleted controller account":  {"delete", "serviceaccounts/kube-system/job-controller", deletion, "", false, ""},
		"a deleted built-in role":       {"delete", "clusterroles.rbac.authorization.k8s.io//admin", deletion, "kube-apiserver", false, ""},
		"a namespace's deletion mark":   {"update", "namespaces//shop", UnknownWriter, deployed, false, "spec"},
		"a pruned Deployment":           {"delete", deployment, deletion, "kustomize-controller " + controllerManager + "/status", false, ""},
		"a StatefulSet's deleted PVC":   {"delete", "persistentvolumeclaims/shop/data-0", deletion, controllerManager, true, ""},
		"an operator's own object":      {"update", deployment, "operator", "operator", true, "spec"},
		"an operator's deleted Secret":  {"delete", "secrets/shop/key", deletion, "operator", true, ""},
		"an owner without managers":     {"delete", "secrets/shop/key", deletion, "", true, ""},
		"an edit of a ReplicaSet":       {"update", "replicasets.apps/shop/web-1", "kubectl-edit", controllerManager + " kubectl-edit", true, "spec"},
		"Helm right after a status":     {"update", deployment, "helm or " + controllerManager, deployed, false, "spec"},
		"a status without subresource":  {"update", "dbs.example.com/shop/db", "kubectl-edit", "kubectl-edit", false, "status"},
	}
	for name, d := range routine {
		if got := d.details(t); !got.ByController {
			t.Errorf("%s would be shown: %+v", name, got)
		}
	}
	for name, d := range mistakes {
		if got := d.details(t); got.ByController || got.Summary != d.changed {
			t.Errorf("%s would be hidden, or lacks its field: %+v", name, got)
		}
	}
}

func TestHelmRelease(t *testing.T) {
	for metadata, want := range map[string]string{
		`{"annotations": {"meta.helm.sh/release-name": "cart"}}`: "cart",
		`{"labels": {"owner": "helm", "name": "cart"}}`:          "cart",
		`{"labels": {"owner": "me", "name": "cart"}}`:            "",
	} {
		value := []byte(`{"apiVersion": "v1", "kind": "Secret", "metadata": ` + metadata + "}")
		key := registry.Key{Resource: "secrets"}
		created := Describe(key, &Edit{Operation: "create", Manager: "helm"}, nil, value)
		deleted := Describe(key, &Edit{Operation: "delete", Manager: "(deletion)"}, value, nil)
		if created.Release != want || deleted.Release != want {
			t.Errorf("%s: got %q, and %q for the deletion, want %q", metadata, created.Release, deleted.Release, want)
		}
	}
}
