// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"keelson.io/keelson/cmd/keelsonctl/internal/undo/internal/fields"
	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/internal/nature"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
)

// This file says which objects and fields an undo may change: those that were declared, and those that the user names.

// wishes are what the user has asked for.
type wishes struct {
	// wanted has the objects that arguments name, and all of --include. listed has the types that arguments name.
	wanted, listed []versions.Selection
}

// names says whether the user has named an object itself. Only that lets a step delete a disk: a type may have been
// given for the sake of other objects.
func (w *wishes) names(k registry.Key) bool {
	return slices.ContainsFunc(w.wanted, func(s versions.Selection) bool { return s.Name != "" && selects(s, k) })
}

// spared is why an object is changed only on request. A report counts such objects by resource.
type spared string

const (
	isRecord   spared = "they record the world, which has moved on"
	isUnproven spared = "nothing shows that somebody has deployed them, so they may be a program's records"
)

func (l *life) nature(o *unstructured.Unstructured) nature.Nature {
	return nature.Of(l.object.Group, l.object.Resource, o)
}

// spares says why an object of some nature is left alone. It is empty if the user has asked for the object or its type.
func (w *wishes) spares(l *life, n nature.Nature) spared {
	switch {
	case includes(w.wanted, l.object), includes(w.listed, l.object):
		return ""
	case n == nature.Record:
		return isRecord
	case n == nature.Unproven:
		return isUnproven
	}
	return ""
}

var (
	clusterRoleKind = schema.GroupKind{Group: "rbac.authorization.k8s.io", Kind: "ClusterRole"}
	statefulSetKind = schema.GroupKind{Group: "apps", Kind: "StatefulSet"}
	daemonSetKind   = schema.GroupKind{Group: "apps", Kind: "DaemonSet"}
)

// authored returns the fields of an object that a revert may change. The others belong to this life of the object: an
// old binding of a volume would release it, which may delete its disk. like has the UIDs of the owners.
func authored(o, like *unstructured.Unstructured) map[string]any {
	refs := o.GetOwnerReferences()
	for k, ref := range refs {
		for _, is := range like.GetOwnerReferences() {
			if sameOwner(ref, is) {
				refs[k].UID = is.UID
			}
		}
	}
	a := o.DeepCopy()
	manifest.Renew(a)
	a.SetOwnerReferences(refs)
	delete(a.Object, "apiVersion")
	spec, _ := a.Object["spec"].(map[string]any)
	switch o.GroupVersionKind().GroupKind() {
	case volumeKind.GroupKind():
		delete(spec, "claimRef")
	case claimKind.GroupKind():
		delete(spec, "volumeName")
	case statefulSetKind:
		templates, _ := spec["volumeClaimTemplates"].([]any)
		for _, element := range templates { // the store lacks the type, and kube-apiserver adds it
			template, _ := element.(map[string]any)
			delete(template, "apiVersion")
			delete(template, "kind")
		}
	case daemonSetKind:
		unstructured.RemoveNestedField(a.Object, "metadata", "annotations", "deprecated.daemonset.template.generation")
	case clusterRoleKind:
		if a.Object["aggregationRule"] != nil {
			delete(a.Object, "rules")
		}
	}
	return a.Object
}

var replicas = fields.Path{"f:spec", "f:replicas"}

// followsWorld says whether a field of a declared object is kept up to date by a controller. Its old value would be
// wrong today. entries are those of the object.
func followsWorld(now *unstructured.Unstructured, entries []fields.Entry, p fields.Path) bool {
	owners := fields.Owners(entries, p)
	if slices.Equal(p, replicas) {
		return isAutoscaled(now, owners)
	}
	// A certificate is renewed, and a finalizer guards something outside the cluster.
	byPrograms := p[len(p)-1] == "f:caBundle" || len(p) > 1 && p[0] == "f:metadata" && p[1] == "f:finalizers"
	return len(owners) > 0 && !slices.ContainsFunc(owners, func(e fields.Entry) bool {
		keeps := e.Subresource == "status" || nature.IsKubernetes(e.Manager) || byPrograms && !isPersons(e)
		return !keeps
	})
}

// isAutoscaled says whether an autoscaler has set the replicas. Kubernetes records no manager for a write to the scale
// of an object that was applied without replicas. An autoscaler that scales to zero also scales up again.
func isAutoscaled(now *unstructured.Unstructured, owners []fields.Entry) bool {
	n, _, _ := unstructured.NestedInt64(now.Object, "spec", "replicas")
	if n == 0 || len(now.GetManagedFields()) == 0 {
		return false
	}
	return !slices.ContainsFunc(owners, func(e fields.Entry) bool { return e.Subresource != "scale" || isPersons(e) })
}

// isPersons says whether a person or a tool for deployments has made the writes of an entry.
func isPersons(e fields.Entry) bool {
	return strings.HasPrefix(e.Manager, "kubectl") || nature.Deploys(e.Manager, e.Operation)
}

// isRenewed says whether an object is a certificate that a program keeps valid.
func isRenewed(l *life, now *unstructured.Unstructured) bool {
	entries := fields.Entries(now)
	return l.is(secrets) && text(now, "type") == "kubernetes.io/tls" && len(entries) > 0 && !slices.ContainsFunc(entries, isPersons)
}
