// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo"
)

// Finder finds single objects in the store, as they are now.
type Finder struct {
	*Input
	types map[schema.GroupKind]*manifest.Type // nil: there is no such type
	found map[undo.Reference]*undo.KeyHistory // nil: there is no such object
	areas map[undo.Reference]*area            // by a reference without a name
}

// singleReads is how many objects of an area are read one by one. After that, one read of the whole area is quicker,
// above all from a distant machine, where each read costs a round trip.
const singleReads = 16

// area is a kind in one namespace.
type area struct {
	reads int
	// objects is set once the whole area was read. It is by name.
	objects map[string]spooledVersion
}

// spooledVersion is a version whose value is not in memory.
type spooledVersion struct {
	versions.Version
	value history.Spooled
}

// NewFinder returns a Finder that adds what it finds to the related objects of an Input.
func NewFinder(p *Input) *Finder {
	return &Finder{
		Input: p, types: map[schema.GroupKind]*manifest.Type{},
		found: map[undo.Reference]*undo.KeyHistory{}, areas: map[undo.Reference]*area{},
	}
}

// typeOf returns the type of a kind, or nil if there is no such type.
func (s *Finder) typeOf(ctx context.Context, kind schema.GroupKind) *manifest.Type {
	t, known := s.types[kind]
	if !known {
		if found, err := s.Resource(ctx, kind.String()); err == nil {
			t = &found
		}
		s.types[kind] = t
	}
	return t
}

// keyOf returns the key of an object whose type is known.
func (s *Finder) keyOf(t *manifest.Type, ref undo.Reference) registry.Key {
	k := registry.Key{Prefix: s.Prefix, Group: t.Group, Resource: t.Plural, Name: ref.Name}
	if t.Namespaced {
		k.Namespace = ref.Namespace
	}
	return k
}

// readAll adds those of some objects that exist to the related objects of the plan, and returns them. It reads once.
func (s *Finder) readAll(ctx context.Context, refs []undo.Reference) ([]*undo.KeyHistory, error) {
	all := versions.Selection{Prefix: s.Prefix, Facts: true}
	for _, ref := range refs {
		t := s.typeOf(ctx, ref.Kind)
		if t == nil {
			continue
		}
		all.Keys = append(all.Keys, s.keyOf(t, ref).String())
		if !all.Has(t.Group, t.Plural) {
			all.Group = append(all.Group, t.Resource)
		}
	}
	if len(all.Keys) == 0 {
		return nil, ctx.Err()
	}
	slices.Sort(all.Keys)
	all.Keys = slices.Compact(all.Keys)
	found, err := s.readRelated(ctx, s.Source, versions.Query{Selection: all, Since: versions.Newest})
	for kind, t := range s.types {
		if t != nil && slices.Contains(s.closed, registry.Resource{Group: t.Group, Plural: t.Plural}) {
			s.Objects.ClosedKinds[kind] = true
		}
	}
	return found, err
}

// read adds an object to the related objects of the plan, and returns it. It is nil if it does not exist.
func (s *Finder) read(ctx context.Context, ref undo.Reference) (*undo.KeyHistory, error) {
	if h, known := s.found[ref]; known {
		return h, nil
	}
	t := s.typeOf(ctx, ref.Kind)
	if t == nil {
		return nil, ctx.Err()
	}
	one := s.selectionOf(s.keyOf(t, ref))
	one.Facts = true
	h, err := s.readOne(ctx, ref.Kind, one)
	if err == nil {
		s.found[ref] = h
	}
	return h, err
}

// readOne is read for an object whose type is known.
func (s *Finder) readOne(ctx context.Context, kind schema.GroupKind, one versions.Selection) (*undo.KeyHistory, error) {
	id := undo.Reference{Kind: kind, Namespace: one.Namespace}
	if s.areas[id] == nil {
		s.areas[id] = &area{}
	}
	a := s.areas[id]
	a.reads++
	if a.reads == singleReads+1 {
		// The user may be allowed to read only some of the area. The single reads report any other error.
		a.objects, _ = s.readWholeArea(ctx, one)
	}
	if a.objects == nil {
		found, err := s.readRelated(ctx, s.Source, versions.Query{Selection: one, Since: versions.Newest})
		if len(found) == 0 {
			return nil, err
		}
		return found[0], nil
	}
	v, exists := a.objects[one.Name]
	if !exists {
		return nil, nil
	}
	var err error
	if v.Value, err = s.contents.Get(v.value); err != nil {
		return nil, err
	}
	return s.addTo(s.Objects.Related, v.Version, nil)
}

// readWholeArea returns an object and its neighbours by name. Only those that are asked for join the plan's input.
func (s *Finder) readWholeArea(ctx context.Context, one versions.Selection) (map[string]spooledVersion, error) {
	one.Name = ""
	objects := map[string]spooledVersion{}
	_, err := s.Source.Read(ctx, versions.Query{Selection: one, Since: versions.Newest, Masked: true}, func(v versions.Version) error {
		value, err := s.contents.Put(v.Value)
		v.Value = nil
		objects[v.Object.Name] = spooledVersion{v, value}
		return err
	})
	if err != nil {
		return nil, err
	}
	return objects, nil
}

// Find implements apply.Finder. A snapshot does not tell what exists now, and neither does an object that can't be
// read.
func (s *Finder) Find(ctx context.Context, kind schema.GroupVersionKind, namespace, name string) (*unstructured.Unstructured, error) {
	if s.From.IsBackup() {
		return nil, nil
	}
	h, err := s.read(ctx, undo.Reference{Kind: kind.GroupKind(), Namespace: namespace, Name: name})
	if h == nil || h.Last().Kind().Empty() {
		return nil, err
	}
	return s.load(h, h.Last())
}

// CRD returns the CRD of a resource as the source has it last. It is nil if there is none that can be read.
func (s *Finder) CRD(ctx context.Context, resource string) (crd *unstructured.Unstructured, err error) {
	h, err := s.read(ctx, undo.Reference{Kind: undo.CRDKind.GroupKind(), Name: resource})
	if h != nil {
		crd, _ = s.load(h, h.Last())
	}
	return crd, err
}
