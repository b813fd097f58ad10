// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo/fields"
	"keelson.io/keelson/undo/nature"
)

// This file says which fields of an object go back: those that somebody has declared.

// The kinds with rules of their own.
var (
	PVKind  = schema.GroupVersionKind{Version: "v1", Kind: "PersistentVolume"}
	PVCKind = schema.GroupVersionKind{Version: "v1", Kind: "PersistentVolumeClaim"}
	CRDKind = schema.GroupVersionKind{Group: "apiextensions.k8s.io", Version: "v1", Kind: "CustomResourceDefinition"}

	nodeKind        = schema.GroupVersionKind{Version: "v1", Kind: "Node"}
	serviceKind     = schema.GroupVersionKind{Version: "v1", Kind: "Service"}
	podKind         = schema.GroupVersionKind{Version: "v1", Kind: "Pod"}
	clusterRoleKind = schema.GroupKind{Group: RBACGroup, Kind: "ClusterRole"}
	statefulSetKind = schema.GroupKind{Group: "apps", Kind: "StatefulSet"}
	daemonSetKind   = schema.GroupKind{Group: "apps", Kind: "DaemonSet"}
	applicationKind = schema.GroupKind{Group: "argoproj.io", Kind: "Application"}
)

// content returns an object without the fields that are set anew whenever it is created. like has the UIDs of the
// owners.
func content(o, like *unstructured.Unstructured) *unstructured.Unstructured {
	refs := o.GetOwnerReferences()
	for k, ref := range refs {
		for _, is := range like.GetOwnerReferences() {
			if SameOwner(ref, is) {
				refs[k].UID = is.UID
			}
		}
	}
	a := o.DeepCopy()
	manifest.Renew(a)
	a.SetOwnerReferences(refs)
	alignInnerReferences(a, like)
	dropOrder(a)
	unstructured.RemoveNestedField(a.Object, "metadata", "annotations", UndoAnnotation)
	metadata, _ := a.Object["metadata"].(map[string]any)
	maps.DeleteFunc(metadata, func(_ string, value any) bool { return isEmpty(value) }) // kube-apiserver stores none
	switch o.GroupVersionKind().GroupKind() {
	case statefulSetKind:
		// The store lacks the type, and kube-apiserver adds it.
		for _, template := range items(a, "spec", "volumeClaimTemplates") {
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
	return a
}

// dropOrder removes the field by which Argo CD is told to sync one commit. That sync may have been the mistake.
func dropOrder(o *unstructured.Unstructured) {
	if o.GroupVersionKind().GroupKind() == applicationKind {
		delete(o.Object, "operation")
	}
}

func isEmpty(value any) bool {
	switch v := value.(type) {
	case map[string]any:
		return len(v) == 0
	case []any:
		return len(v) == 0
	}
	return value == nil
}

// authored returns the content that a revert may change. An old binding of a PV would release it, which may delete its
// disk.
func authored(o, like *unstructured.Unstructured) map[string]any {
	all := content(o, like).Object
	delete(all, "apiVersion")
	switch o.GroupVersionKind() {
	case PVKind:
		unstructured.RemoveNestedField(all, "spec", "claimRef")
	case PVCKind:
		unstructured.RemoveNestedField(all, "spec", "volumeName")
	}
	return all
}

// difference is how an object has changed.
type difference struct {
	shape *fields.Shape
	// was has the authored fields of the old version.
	was map[string]any
	// declared are the changed fields that go back. kept are those that a program keeps up to date, and renewed the
	// part of them that are its keys.
	declared, kept, renewed fields.Set
	// scaled is set if the replicas are among the kept fields.
	scaled *scaling
}

// compare finds the changed fields of an object.
func (p *planner) compare(h *KeyHistory, old, now *unstructured.Unstructured) difference {
	was := fields.Entries(old)
	is := fields.Entries(now)
	d := difference{shape: &fields.Shape{}, was: authored(old, now)}
	d.shape.Learn(is)
	d.shape.Learn(was)
	all := d.shape.Changed(d.was, authored(now, now))
	// The user has asked for the keys of a program's object by its type, too.
	isListed := p.lists(h) && nature.Of(h.Object.Group, h.Object.Resource, now) == nature.Unproven
	if h.Is(Secrets, ConfigMaps) && !p.wants(h) && !isListed && !p.hasChosen(h) {
		d.renewed = all.Where(func(path fields.Path) bool { return p.isRenewed(h, was, is, path) })
	}
	replicas := p.replicasOf(h)
	if replicas != nil && all.Touches(replicas) {
		d.scaled = p.scalingOf(h, old, now)
	}
	isKept := func(path fields.Path) bool {
		if slices.Equal(path, replicas) {
			return d.scaled != nil
		}
		return isKeptByController(is, path) || isFixedAddress(old, now, path) || d.renewed.Touches(path)
	}
	d.kept = all.Where(isKept)
	d.declared = all.Where(func(path fields.Path) bool { return !isKept(path) })
	return d
}

// keptOnAGuess returns the kept fields that an unknown manager applies. Renewed keys have a note of their own.
func (d *difference) keptOnAGuess(now *unstructured.Unstructured) fields.Set {
	isUnknown := func(e fields.Entry) bool {
		return e.Subresource == "" && isByPerson(e) && !nature.IsKnownTool(e.Manager)
	}
	return d.kept.Where(func(path fields.Path) bool {
		return !d.renewed.Touches(path) && slices.ContainsFunc(fields.Owners(fields.Entries(now), path), isUnknown)
	})
}

// isRenewed says whether a field of a Secret or ConfigMap belongs to a program that had written its data already. A
// chart often deploys an empty Secret, in which a webhook keeps its certificate.
func (p *planner) isRenewed(h *KeyHistory, was, is []fields.Entry, path fields.Path) bool {
	declares := func(e fields.Entry) bool {
		return p.isTool(h, e) || nature.DeclaresData(h.groupResource(), e.Manager, e.Operation)
	}
	if slices.ContainsFunc(fields.Owners(was, path), declares) {
		return false
	}
	hadData := func(e fields.Entry) bool {
		return slices.ContainsFunc(was, func(old fields.Entry) bool {
			return old.Manager == e.Manager && len(old.Fields["f:data"])+len(old.Fields["f:binaryData"]) > 0
		})
	}
	owners := fields.Owners(is, path)
	isOtherWriter := func(e fields.Entry) bool { return declares(e) || !hadData(e) }
	return len(owners) > 0 && !slices.ContainsFunc(owners, isOtherWriter)
}

// isKeptByController says whether a field of a declared object is kept up to date by a controller. Its old value would
// be wrong today. entries are those of the object.
func isKeptByController(entries []fields.Entry, path fields.Path) bool {
	owners := fields.Owners(entries, path)
	// A certificate is renewed, and a finalizer guards something outside the cluster.
	isFinalizer := len(path) > 1 && path[0] == "f:metadata" && path[1] == "f:finalizers"
	isForPrograms := path[len(path)-1] == "f:caBundle" || isFinalizer
	keeps := func(e fields.Entry) bool {
		isPrograms := isForPrograms && !nature.IsKnownTool(e.Manager) // an injector may use server-side apply, too
		return e.Subresource == "status" || isScaler(e) || nature.IsKubernetes(e.Manager) || isPrograms
	}
	return len(owners) > 0 && !slices.ContainsFunc(owners, func(e fields.Entry) bool { return !keeps(e) })
}

func isByPerson(e fields.Entry) bool { return nature.IsPerson(e.Manager, e.Operation) }

// IsAllocated says whether the cluster has chosen the fields of a Service that have some name.
func IsAllocated(service *unstructured.Unstructured, name string) bool {
	for _, e := range fields.Entries(service) {
		for path := range e.Fields.Paths() {
			if strings.HasPrefix(path[len(path)-1], "f:"+name) {
				return false
			}
		}
	}
	return true
}

// isFixedAddress says whether a field is an address that a Service has got anew, and that can't be changed.
func isFixedAddress(old, now *unstructured.Unstructured, path fields.Path) bool {
	isAddress := len(path) == 2 && slices.Contains([]string{"f:clusterIP", "f:clusterIPs", "f:healthCheckNodePort"}, path[1])
	if old.GroupVersionKind() != serviceKind || !isAddress {
		return false
	}
	name := strings.TrimSuffix(path[1][2:], "s")
	has := func(o *unstructured.Unstructured) bool {
		value, _, _ := unstructured.NestedFieldNoCopy(o.Object, "spec", name)
		return value != nil && value != "None"
	}
	return has(old) && has(now) && IsAllocated(old, name)
}
