// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package quota

import "keelson.io/keelson/registry"

type groupResource struct{ group, resource string }

// splitResources are the built-in resources with namespaces, but for Events. A cluster can't work if one of them is
// refused everywhere.
var splitResources = func() map[groupResource]bool {
	split := map[groupResource]bool{}
	for _, r := range registry.Resources() {
		if r.Namespaced && r.Plural != "events" {
			split[groupResource{r.Group, r.Plural}] = true
		}
	}
	return split
}()

// exemptResources have no namespaces by which a culprit could be told apart, and nodes, API servers or Services fail
// without them.
var exemptResources = map[groupResource]bool{
	{"", "nodes"}: true, {"storage.k8s.io", "csinodes"}: true,
	{"", "masterleases"}: true, {"", "peerserverleases"}: true,
	{"", "serviceipallocations"}: true, {"", "servicenodeportallocations"}: true, {"networking.k8s.io", "ipaddresses"}: true,
}

// byNamespace reports whether each namespace of an object's resource is a consumer.
func byNamespace(k *registry.Key) bool { return splitResources[groupResource{k.Group, k.Resource}] }

func isEvent(k *registry.Key) bool { return k.Group == "" && k.Resource == "events" }

// exempt reports whether an object's consumer is never a culprit.
func exempt(k *registry.Key) bool {
	if byNamespace(k) {
		nodeLease := k.Namespace == registry.NodeLeaseNamespace && k.IsLease()
		return k.Namespace == "kube-system" || nodeLease
	}
	return exemptResources[groupResource{k.Group, k.Resource}]
}

// thresholds are the sizes from which a consumer is one of the largest.
type thresholds struct {
	all int64
	// inLargest holds for the namespaces of the largest resource. They may be many, and each of them small.
	largest   registry.Key
	inLargest int64
}

// nearly returns the size from which a consumer counts as about as large as another one.
func nearly(size int64) int64 { return max(size-size/3, 1) }

// thresholds measures the store as it is. Exempt consumers and foreign keys count too: if they fill the store, the next
// largest consumer is not to blame. The caller holds mu.
func (l *Ledger) thresholds() thresholds {
	var largest *resource
	size := l.foreign.size()
	for _, r := range l.resources {
		if r.size() > size {
			largest = r
			size = r.size()
		}
	}
	b := thresholds{all: nearly(size)}
	if largest != nil && largest.namespaces != nil {
		b.largest = largest.name
		for _, a := range largest.namespaces {
			b.inLargest = max(b.inLargest, nearly(a.size()))
		}
	}
	return b
}

// A consumer may grow in the margin until it has taken consumerShare times what is left: three quarters of what it
// found. All namespaces of a resource together may take seven eighths.
const (
	consumerShare = 3
	resourceShare = 7
)

// large reports whether a consumer, which is a resource or a part of it, is one of the largest.
func (b *thresholds) large(r *resource, consumer *account) bool {
	if r.name == b.largest {
		return consumer.size() >= b.inLargest
	}
	return consumer.size() >= b.all
}

// greedy reports whether a consumer has had its share of a margin of which room bytes are left.
func greedy(r *resource, consumer *account, room int64) bool {
	return consumer.growth()/consumerShare > room || r.growth()/resourceShare > room
}

// blames reports whether the consumer of an object that kube-apiserver writes is a culprit.
func (l *Ledger) blames(key string, k *registry.Key, b *thresholds, room int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.resources[keysOf(key, k)]
	if r == nil {
		return false
	}
	r.known = true // after a restart, a culprit has no put that could show it
	consumer := &r.account
	if r.namespaces != nil {
		if consumer = r.namespaces[k.Namespace]; consumer == nil {
			consumer = &account{}
		}
	}
	if exempt(k) {
		return false
	}
	return b.large(r, consumer) || greedy(r, consumer, room)
}
