// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	extensionsv1 "k8s.io/apiextensions-api/pkg/apis/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/apihelpers"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"keelson.io/keelson/ctl/command/serve/table"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object"
	"keelson.io/keelson/registry/object/manifest"
)

// resource is a resource in one version of the API.
type resource struct {
	registry.Resource      // as it is stored
	kind                   schema.GroupVersionKind
	singular, listKind     string
	shortNames, categories []string

	// fields are those that a selector may name, besides name and namespace.
	fields []string
	// custom says that a CRD defines the resource, and webhook that its versions differ in their fields.
	custom, webhook bool
	columns         []extensionsv1.CustomResourceColumnDefinition
}

func (r *resource) table() table.Table {
	if r.custom {
		return table.Custom(r.columns)
	}
	return table.Builtin(r.Plural)
}

// catalog has the resources of a revision: the built-in ones first, as kube-apiserver prefers them.
type catalog struct {
	resources []resource
	// incomplete says why custom resources may be missing, or is nil.
	incomplete error
}

func (c *catalog) find(version schema.GroupVersion, plural string) *resource {
	i := slices.IndexFunc(c.resources, func(r resource) bool { return r.Plural == plural && r.kind.GroupVersion() == version })
	if i < 0 {
		return nil
	}
	return &c.resources[i]
}

// catalog returns the catalog of an instant.
func (p *past) catalog(ctx context.Context, at instant) (*catalog, error) {
	if known, ok := p.catalogs.Get(at.Revision); ok {
		return known.(*catalog), nil
	}
	served := map[string]bool{}
	err := p.each(ctx, walk{at: at, resource: manifest.APIServices.Resource}, func(v versions.Version, _ bool) error {
		served[v.Object.Name] = true
		return nil
	})
	if err != nil && !errors.As(err, new(notKeptError)) {
		return nil, err
	}
	builtin, err := builtins(served)
	if err != nil {
		return nil, err
	}
	c := &catalog{}
	err = p.each(ctx, walk{at: at, resource: manifest.Definitions.Resource}, func(v versions.Version, _ bool) error {
		defined, err := p.defined(v)
		if err != nil {
			c.incomplete = p.reader.Unreadable(v, err)
		}
		c.resources = append(c.resources, defined...)
		return nil
	})
	if errors.As(err, new(notKeptError)) {
		c.incomplete = err
	} else if err != nil {
		return nil, err
	}
	slices.SortStableFunc(c.resources, byGroup)
	c.resources = append(builtin, c.resources...)
	if !errors.Is(c.incomplete, object.ErrEncrypted) { // a KMS plugin may be back for the next request
		p.catalogs.Add(at.Revision, c)
	}
	return c, nil
}

func byGroup(a, b resource) int { return cmp.Compare(a.kind.Group, b.kind.Group) }

// builtins returns the built-in resources in the versions that kube-apiserver has served. served has the names of its
// APIServices. Without any, the stable versions count.
func builtins(served map[string]bool) (all []resource, _ error) {
	for _, t := range manifest.Builtins() {
		kinds, err := t.Kinds()
		if err != nil {
			return nil, err
		}
		always := len(served) == 0 || t.Group == "" || t.Resource == manifest.APIServices.Resource
		for _, kind := range kinds {
			stable := !strings.Contains(kind.Version, "alpha") && !strings.Contains(kind.Version, "beta")
			servedByDefault := stable && always
			if served[kind.Version+"."+kind.Group] || servedByDefault {
				all = append(all, resource{
					Resource: t.Resource, kind: kind, singular: t.Singular(), listKind: kind.Kind + "List",
					shortNames: t.Names()[1:], categories: t.Categories(), fields: selectable[t.Plural],
				})
			}
		}
	}
	events := slices.IndexFunc(all, func(r resource) bool { return r.Group == "" && r.Plural == "events" })
	all = append(all, newerEvents(all[events]))
	slices.SortStableFunc(all, byGroup)
	return all, nil
}

// crdID names a version of a CRD.
type crdID struct {
	key      string
	revision int64
}

// defined returns the resources that a CRD defines. CRDs are large, and most revisions have the same ones.
func (p *past) defined(v versions.Version) (all []resource, _ error) {
	id := crdID{v.Key, v.Revision}
	if known, ok := p.crds.Get(id); ok {
		return known.([]resource), nil
	}
	d, err := decodeCRD(v)
	if err != nil {
		return nil, err
	}
	stored := slices.IndexFunc(d.Spec.Versions, func(v extensionsv1.CustomResourceDefinitionVersion) bool { return v.Storage })
	if stored < 0 {
		return nil, errors.New("the CRD has no storage version")
	}
	for _, version := range d.Spec.Versions {
		r := customResource(d, version, d.Spec.Versions[stored])
		// kubectl refuses an object whose version is not in discovery.
		servedAsStored := r.webhook && slices.Contains(d.Status.StoredVersions, version.Name)
		needed := version.Served || servedAsStored
		if needed && apihelpers.IsCRDConditionTrue(d, extensionsv1.Established) {
			all = append(all, r)
		}
	}
	p.crds.Add(id, all)
	return all, nil
}

func decodeCRD(v versions.Version) (*extensionsv1.CustomResourceDefinition, error) {
	o, err := manifest.Decode(v.Value)
	if err != nil {
		return nil, err
	}
	d := new(extensionsv1.CustomResourceDefinition)
	return d, runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, d)
}

// customResource returns the resource of a version of a CRD.
func customResource(d *extensionsv1.CustomResourceDefinition, version, stored extensionsv1.CustomResourceDefinitionVersion) resource {
	names := d.Status.AcceptedNames
	r := resource{
		Resource: registry.Resource{Group: d.Spec.Group, Plural: d.Spec.Names.Plural, Namespaced: d.Spec.Scope == extensionsv1.NamespaceScoped},
		kind:     schema.GroupVersionKind{Group: d.Spec.Group, Version: version.Name, Kind: names.Kind},
		singular: names.Singular, listKind: names.ListKind, shortNames: names.ShortNames, categories: names.Categories,
		custom: true, webhook: d.Spec.Conversion != nil && d.Spec.Conversion.Strategy == extensionsv1.WebhookConverter,
	}
	if r.webhook { // only the paths of the stored version fit the objects
		version = stored
	}
	r.columns = version.AdditionalPrinterColumns
	for _, field := range version.SelectableFields {
		r.fields = append(r.fields, strings.TrimPrefix(field.JSONPath, "."))
	}
	return r
}
