// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	metadata "keelson.io/keelson/registry/object"
	"keelson.io/keelson/registry/object/manifest"
)

// crd is the newest version of a CRD.
type crd struct {
	manifest.Type
	revision  int64
	deleted   bool
	encrypted bool // only kube-apiserver can decrypt it, so that its scope is not known
}

// Resource finds the one resource that a user calls by name.
func (o *Reader) Resource(ctx context.Context, name string) (manifest.Type, error) {
	types, err := o.types(ctx, name)
	if err != nil {
		return manifest.Type{}, err
	}
	if len(types) > 1 {
		return manifest.Type{}, fmt.Errorf("%q stands for several resource types, but only one is allowed here. "+
			"Pass a single type, such as %s", name, Reference{Type: types[0]})
	}
	return types[0], nil
}

// types returns the resource that a user calls by name, or those of a category such as "all". Custom resources are
// found by their CRDs, also by deleted ones, or else by their keys.
func (o *Reader) types(ctx context.Context, name string) ([]manifest.Type, error) {
	builtin, isBuiltin := manifest.Find(name)
	if isBuiltin && !builtin.Unstable() {
		return []manifest.Type{builtin}, nil
	}
	crds, refusal := o.crds(ctx)
	if refusal != nil && !denied(refusal) {
		return nil, refusal
	}
	category := manifest.Category(name)
	if len(category) > 0 && refusal != nil {
		o.warnOnce(fmt.Sprintf("custom resources are not included in %q, because the CRDs can't be read: %v", name, refusal))
	}
	for _, d := range crds {
		if d.In(name) {
			category = append(category, d.Type)
		}
	}
	if len(category) > 0 {
		return category, nil
	}
	if d, ok := findCRD(crds, name); ok {
		var err error
		if d.encrypted {
			d.Resource, _, err = o.stored(ctx, d.Resource)
		}
		return []manifest.Type{d.Type}, err
	}
	if isBuiltin && refusal == nil {
		return []manifest.Type{builtin}, nil
	}
	if plural, group := manifest.SplitName(name); plural != "" && strings.Contains(group, ".") {
		r, ok, err := o.stored(ctx, registry.Resource{Group: group, Plural: plural, Namespaced: true})
		if ok || err != nil {
			return []manifest.Type{{Resource: r}}, err
		}
	}
	return nil, cmp.Or(refusal, unknownType(name, crds))
}

// crdFacts selects what every user may know of the CRDs.
func (o *Reader) crdFacts() versions.Selection {
	return versions.Selection{Prefix: o.Prefix, Resource: &manifest.Definitions.Resource, Facts: true}
}

// crds returns the CRDs that the source knows, in the order of their groups.
func (o *Reader) crds(ctx context.Context) ([]crd, error) {
	if o.definitions != nil {
		return o.definitions, nil
	}
	byKey := map[string]crd{}
	_, err := o.known(ctx, o.crdFacts(), versions.Metadata, func(v versions.Version) bool {
		if !v.Deleted && v.Revision > byKey[v.Key].revision {
			if d, ok := crdOf(v); ok {
				byKey[v.Key] = d
			}
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	o.definitions = slices.SortedFunc(maps.Values(byKey), func(a, b crd) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Plural, b.Plural))
	})
	return o.definitions, nil
}

// crdOf returns what a version of a CRD defines. If its content can't be had, its name tells the resource, which is
// taken for a namespaced one.
func crdOf(v versions.Version) (d crd, ok bool) {
	d = crd{revision: v.Revision, deleted: v.Next != 0}
	object, err := manifest.Decode(v.Value)
	if err == nil {
		d.Type = manifest.Defined(object)
		return d, true
	}
	d.Plural, d.Group, _ = strings.Cut(v.Object.Name, ".")
	d.Namespaced = true
	d.encrypted = true
	return d, v.Withheld || errors.Is(err, metadata.ErrEncrypted)
}

// findCRD returns the CRD that a user calls by name. A whole group counts before a shortened one, and an existing CRD
// before a deleted one. Of the others, kubectl takes the one whose group is the first in the alphabet.
func findCRD(crds []crd, name string) (crd, bool) {
	_, group := manifest.SplitName(name)
	rank := func(d crd) (n int) {
		if d.Group != group {
			n += 2
		}
		if d.deleted {
			n++
		}
		return n
	}
	matches := slices.DeleteFunc(slices.Clone(crds), func(d crd) bool { return !d.Called(name) })
	if len(matches) == 0 {
		return crd{}, false
	}
	return slices.MinFunc(matches, func(a, b crd) int { return cmp.Compare(rank(a), rank(b)) }), true
}

// stored gives a resource the scope that its keys have. ok is false if the source knows no key.
func (o *Reader) stored(ctx context.Context, r registry.Resource) (_ registry.Resource, ok bool, err error) {
	// The user may have the permission for one namespace only.
	for _, namespace := range slices.Compact([]string{o.Namespace, ""}) {
		v, _, err := o.anyVersion(ctx, versions.Selection{Prefix: o.Prefix, Resource: &r, Namespace: namespace})
		if v.Key != "" {
			r.Namespaced = v.Object.Namespace != ""
			return r, true, nil
		}
		if err := unlessDenied(err); err != nil {
			return r, false, err
		}
	}
	return r, false, nil
}

// unknownType returns the error for a name that no resource has.
func unknownType(name string, crds []crd) error {
	types := manifest.Builtins()
	for _, d := range crds {
		types = append(types, d.Type)
	}
	var names []string
	first, _ := manifest.SplitName(name)
	hint := ""
	for _, t := range types {
		for _, n := range t.Spellings() {
			names = append(names, n, cli.ResourceName(t.Group, n))
		}
		if hint == "" && t.Called(first) { // only the group is wrong
			hint = fmt.Sprintf(". Did you mean %q?", Reference{Type: t})
		}
	}
	hint = cmp.Or(suggest(name, names), hint, suggest(first, names))
	switch {
	case hint != "":
	case first == strings.ToLower(name):
		hint = ". If its CRD was deleted, pass the plural name with the API group, such as crontabs.stable.example.com"
	default:
		hint = ". Neither a CRD nor an object of that type was found"
	}
	return fmt.Errorf("there is no resource type %q%s", name, hint)
}
