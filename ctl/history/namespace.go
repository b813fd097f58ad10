// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"context"
	"maps"
	"slices"
	"strings"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
)

// A cluster may have hundreds of resources, and a read of each one would cost a round trip. Most resources have
// histories that begin together, so they are read as one group. Only the few others get reads of their own, because a
// gap in one of those must not count against the rest.

// Resources returns the built-in resources, and the custom ones whose CRDs have existed since a point in time. Only the
// names of the CRDs are read, so each custom resource is taken for a namespaced one. The next CheckHistory covers the
// CRDs.
func (o *Reader) Resources(ctx context.Context, since versions.Moment) ([]registry.Resource, error) {
	all := map[string]registry.Resource{} // by name
	crds := versions.Query{Selection: o.crdFacts(), Since: since, Detail: versions.NoValue}
	_, err := o.Read(ctx, crds, func(v versions.Version) error {
		if plural, group, _ := strings.Cut(v.Object.Name, "."); strings.Contains(group, ".") {
			all[v.Object.Name] = registry.Resource{Group: group, Plural: plural, Namespaced: true}
		}
		return nil
	})
	for _, r := range registry.Builtins() {
		all[cli.ResourceName(r.Group, r.Plural)] = r
	}
	var resources []registry.Resource
	for _, name := range slices.Sorted(maps.Keys(all)) {
		resources = append(resources, all[name])
	}
	return resources, err
}

// InNamespace selects everything in a namespace, and the Namespace itself. An empty namespace stands for all objects.
// It knows the Resources since a point in time.
func (o *Reader) InNamespace(ctx context.Context, namespace string, since versions.Moment) ([]versions.Selection, error) {
	resources, err := o.Resources(ctx, since)
	if err != nil {
		return nil, err
	}
	o.WarnOfClosed(namespace)
	return o.Grouped(ctx, resources, namespace)
}

// Grouped is InNamespace for some resources.
func (o *Reader) Grouped(ctx context.Context, resources []registry.Resource, namespace string) (all []versions.Selection, _ error) {
	group := versions.Selection{Prefix: o.Prefix, Group: slices.Clone(resources), Namespace: namespace}
	if namespace != "" && !o.From.Access.HidesNamespace {
		all = append(all, versions.Selection{Prefix: o.Prefix, Resource: &manifest.Namespaces.Resource, Name: namespace})
	}
	if namespace != "" {
		group.Group = slices.DeleteFunc(group.Group, func(r registry.Resource) bool { return !r.Namespaced })
	}
	apart, err := versions.Apart(ctx, o.Source, group)
	if err != nil {
		return nil, err
	}
	group.Group = slices.DeleteFunc(group.Group, func(r registry.Resource) bool { return slices.Contains(apart, r) })
	if len(group.Group) > 0 {
		all = append(all, group)
	}
	for _, r := range apart {
		isInside, err := o.canBeIn(ctx, r, namespace)
		if err != nil {
			return nil, err
		}
		if isInside {
			all = append(all, versions.Selection{Prefix: o.Prefix, Resource: &r, Namespace: namespace})
		}
	}
	return all, nil
}

// canBeIn says whether a namespace can have objects of one of the Resources. If it can't, a gap in the history of that
// resource is no loss.
func (o *Reader) canBeIn(ctx context.Context, r registry.Resource, namespace string) (bool, error) {
	if namespace == "" || slices.Contains(registry.Builtins(), r) {
		return true, nil
	}
	crds, err := o.crds(ctx)
	r.Namespaced = false
	return !slices.ContainsFunc(crds, func(d crd) bool { return d.Resource == r && !d.deleted }), err
}

// CheckGroup returns versions.ErrDeleted if a resource has lost versions before the others since Grouped put it into a
// group. The command then begins again, and reads that resource apart.
func CheckGroup(s versions.Selection, p versions.Period) error {
	isShort := p.Shorter || p.Crowded != ""
	if s.Group != nil && isShort && !p.Covered() {
		return versions.ErrDeleted
	}
	return nil
}

// WithoutEventsAndLeases leaves out Events and Leases, which say little later.
func WithoutEventsAndLeases(selections []versions.Selection) (kept []versions.Selection) {
	isRoutine := func(r registry.Resource) bool { return IsEventOrLease(r.Group, r.Plural) }
	for _, s := range selections {
		s.Group = slices.DeleteFunc(slices.Clone(s.Group), isRoutine)
		if len(s.Group) > 0 || (s.Resource != nil && !isRoutine(*s.Resource)) {
			kept = append(kept, s)
		}
	}
	return kept
}
