// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/registry"
	"keelson.io/keelson/undo/nature"
)

// # The graph
//
// One graph says what belongs together. It has three kinds of edges, and takes them from the typed fields of the
// objects as they were:
//
//   - An object contains others: a namespace, a CRD or an owner (deletion.go).
//   - An object needs others: a workload, a PVC or a role binding (this file, and templates.go).
//   - An object deploys others: Helm's release, Flux's HelmRelease or Kustomization, or Argo CD's Application
//     (deployers.go).
//
// The graph decides what comes back with an object (along.go), in which order (links.go), and what the verdict checks
// (verdict.go).

// ID names an object, and each other object that has had its name.
type ID struct{ Resource, Namespace, Name string }

// ID returns the name of a history's objects.
func (h *KeyHistory) ID() ID { return ID{h.Resource(), h.Object.Namespace, h.Object.Name} }

// Key returns the key of an object below a prefix.
func (id ID) Key(prefix string) registry.Key {
	plural, group, _ := strings.Cut(id.Resource, ".")
	return registry.Key{Prefix: prefix, Group: group, Resource: plural, Namespace: id.Namespace, Name: id.Name}
}

// absent returns a history for an object of which no version is known, so that a report can name it.
func (id ID) absent() *KeyHistory {
	k := id.Key("")
	return &KeyHistory{Key: k.String(), Object: k, Versions: []*Version{{Deleted: true, Assumed: true}}}
}

// need is an edge to an object that another one needs.
type need struct {
	ID
	// isOptional says that the Pods start without the object.
	isOptional bool
}

// edges are those that begin at one version of an object.
type edges struct {
	needs []need
	// claims is set for a StatefulSet.
	claims *claims
	// managers own fields in the template of a workload.
	managers []string
	// hasEnded says that a Job or a Pod has run to its end, and so needs nothing.
	hasEnded bool
}

// mayNeed says whether the objects of a resource can need others.
func (h *KeyHistory) mayNeed() bool {
	return h.mayStartPods() || h.Is(roleBindings, clusterRoleBindings)
}

// mayBeNeeded says whether a workload can need the objects of a resource.
func (h *KeyHistory) mayBeNeeded() bool { return h.Is(Secrets, ConfigMaps, PVCs, serviceAccounts) }

// edgesOf returns the edges of an object.
func edgesOf(h *KeyHistory, o *unstructured.Unstructured) *edges {
	if h.Is(roleBindings, clusterRoleBindings) {
		return &edges{needs: []need{{ID: roleOf(o)}}}
	}
	return edgesOfWorkload(h, o)
}

// roleOf returns the role of a binding.
func roleOf(binding *unstructured.Unstructured) ID {
	name := Text(binding, "roleRef", "name")
	if Text(binding, "roleRef", "kind") == "Role" {
		return ID{roles, binding.GetNamespace(), name}
	}
	return ID{clusterRoles, "", name}
}

// edgesAt returns the edges of a version, which may be nil. One that can't be read has none, and its step reports that.
// A plan is made several times while its input is read, so the result is kept.
func (objects *Objects) edgesAt(h *KeyHistory, v *Version) *edges {
	if v == nil || !v.readable {
		return &edges{}
	}
	if objects.edges == nil {
		objects.edges = map[*Version]*edges{}
	}
	if objects.edges[v] == nil {
		objects.edges[v] = &edges{}
		if o, err := objects.Load(h, v); err == nil {
			objects.edges[v] = edgesOf(h, o)
		}
	}
	return objects.edges[v]
}

// has says whether an object is among the needed ones.
func (e *edges) has(id ID) bool {
	if e.claims != nil && id.Resource == PVCs && e.claims.has(id) {
		return true
	}
	return slices.ContainsFunc(e.needs, func(n need) bool { return n.ID == id })
}

// isMadeByWorkload says whether a controller has made a version from the template of another workload, which then
// stands for it in the graph.
func (h *KeyHistory) isMadeByWorkload(v *Version) bool {
	return h.Is(Pods, "replicasets.apps", "jobs.batch") && h.natureOf(v) == nature.Derived
}

// lastReadable returns the newest version whose content is known, or nil.
func (h *KeyHistory) lastReadable() *Version {
	for _, v := range slices.Backward(h.Versions) {
		if v.readable {
			return v
		}
	}
	return nil
}
