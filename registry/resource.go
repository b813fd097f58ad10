// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"strings"
	"sync"
)

// Resource is a resource that kube-apiserver serves itself.
type Resource struct {
	// Group is the API group, "" for the core group.
	Group string
	// Plural is the resource's name in the API.
	Plural     string
	Namespaced bool
}

// Resources returns the built-in resources whose keys lack the API group, in no order. Those with a single object are
// not among them.
func Resources() []Resource {
	all := make([]Resource, 0, len(builtins))
	for _, b := range builtins {
		if b.scope != singleton {
			all = append(all, Resource{b.group, b.resource, b.scope == namespaced})
		}
	}
	return all
}

// storagePrefixes is the reverse of builtins, by group and plural.
var storagePrefixes = sync.OnceValue(func() map[Resource]string {
	prefixes := map[Resource]string{}
	for prefix, b := range builtins {
		prefixes[Resource{Group: b.group, Plural: b.resource}] = prefix
	}
	return prefixes
})

// String returns the key of an object, which Parse reads. The objects of the few resources with a single object have no
// such key.
func (k Key) String() string {
	storage, isBuiltin := storagePrefixes()[Resource{Group: k.Group, Plural: k.Resource}]
	if !isBuiltin {
		storage = k.Group + "/" + k.Resource
	}
	parts := []string{k.Prefix, storage, k.Namespace, k.Name}
	if k.Namespace == "" {
		parts = []string{k.Prefix, storage, k.Name}
	}
	return strings.Join(parts, "/")
}
