// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdwal

import (
	"cmp"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
)

// leases is the resource whose objects tell the time.
var leases = registry.Resource{Group: "coordination.k8s.io", Plural: "leases", Namespaced: true}

// holder says who renews a Lease.
type holder int

const (
	controlPlane holder = iota
	kubelet
	// other is a Pod, whose Lease does not name its node. Several Pods on one node would outvote the right clocks, so
	// they count only if Kubernetes itself holds no Lease.
	other
)

// maxLeases bounds the Leases that are followed for each kind of holder, and so the memory in a large cluster.
const maxLeases = 16

func holderOf(k registry.Key) holder {
	isComponent := k.Name == "kube-controller-manager" || k.Name == "kube-scheduler" || strings.HasPrefix(k.Name, "apiserver-")
	switch {
	case k.Namespace == registry.NodeLeaseNamespace:
		return kubelet
	case k.Namespace == "kube-system" && isComponent:
		return controlPlane
	}
	return other
}

// renewal is a write of a Lease.
type renewal struct {
	position int64
	time     int64 // milliseconds since 1970
	node     *node
}

// Renewals collects the writes of Leases, in any order. The zero value is empty.
type Renewals struct {
	followed    map[registry.Key]bool
	counts      [other + 1]int // of the followed Leases
	nodes       map[string]*node
	own, others []renewal
}

// Add notes a write, if it is one of a Lease that can be read.
func (r *Renewals) Add(position int64, k registry.Key, value []byte) {
	kind := holderOf(k)
	isWanted := r.followed[k] || r.counts[kind] < maxLeases
	isNeedless := kind == other && len(r.own) > 0
	if !k.IsLease() || !isWanted || isNeedless {
		return
	}
	name, at, ok := parseRenewal(k, value)
	if !ok {
		return
	}
	if r.followed == nil {
		r.followed = map[registry.Key]bool{}
		r.nodes = map[string]*node{}
	}
	if !r.followed[k] {
		r.followed[k] = true
		r.counts[kind]++
	}
	if r.nodes[name] == nil {
		r.nodes[name] = &node{name: name}
	}
	found := renewal{position, at.UnixMilli(), r.nodes[name]}
	if kind == controlPlane {
		found.node.isControlPlane = true
	}
	if kind == other {
		r.others = append(r.others, found)
	} else {
		r.own = append(r.own, found)
	}
}

// parseRenewal returns the node that has renewed a Lease, and the time on its clock.
func parseRenewal(k registry.Key, value []byte) (name string, at time.Time, ok bool) {
	lease, err := manifest.Decode(value)
	if err != nil {
		return "", at, false
	}
	text, _, _ := unstructured.NestedString(lease.Object, "spec", "renewTime")
	if at, err = time.Parse(time.RFC3339Nano, text); err != nil {
		return "", at, false
	}
	// A leader is called HOST_UID, and a kubelet by its node. kube-apiserver has its host in a label.
	identity, _, _ := unstructured.NestedString(lease.Object, "spec", "holderIdentity")
	host, _, _ := strings.Cut(identity, "_")
	if holderOf(k) == kubelet {
		host = k.Name
	}
	return strings.ToLower(cmp.Or(lease.GetLabels()["kubernetes.io/hostname"], host, k.Name)), at, true
}
