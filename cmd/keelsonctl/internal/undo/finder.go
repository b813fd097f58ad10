// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"context"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/internal/undo"
	"keelson.io/keelson/registry/object/manifest"
)

// storeFinder finds single objects in the store, as they are now.
type storeFinder struct {
	*planInput
	types map[schema.GroupKind]*manifest.Type // nil: there is no such type
	found map[undo.Reference]*undo.KeyHistory // nil: there is no such object
}

func newStoreFinder(p *planInput) *storeFinder {
	return &storeFinder{planInput: p, types: map[schema.GroupKind]*manifest.Type{}, found: map[undo.Reference]*undo.KeyHistory{}}
}

// read adds an object to the related objects of the plan, and returns it. It is nil if it does not exist.
func (s *storeFinder) read(ctx context.Context, ref undo.Reference) (*undo.KeyHistory, error) {
	if h, known := s.found[ref]; known {
		return h, nil
	}
	t, known := s.types[ref.Kind]
	if !known {
		if found, err := s.Resource(ctx, ref.Kind.String()); err == nil {
			t = &found
		}
		s.types[ref.Kind] = t
	}
	if t == nil {
		return nil, ctx.Err()
	}
	selection := versions.Selection{Prefix: s.Prefix, Resource: &t.Resource, Name: ref.Name}
	if t.Namespaced {
		selection.Namespace = ref.Namespace
	}
	found, err := s.readRelated(ctx, s.Source, versions.Query{Selection: selection, Since: versions.Newest}, all)
	if err != nil {
		return nil, err
	}
	s.found[ref] = nil
	if len(found) > 0 {
		s.found[ref] = found[0]
	}
	return s.found[ref], nil
}

// Find implements finder. A snapshot does not tell what exists now, and neither does an object that can't be read.
func (s *storeFinder) Find(ctx context.Context, kind schema.GroupVersionKind, namespace, name string) (*unstructured.Unstructured, error) {
	if s.From.IsBackup() {
		return nil, nil
	}
	h, err := s.read(ctx, undo.Reference{Kind: kind.GroupKind(), Namespace: namespace, Name: name})
	if h == nil || h.Last().Kind().Empty() {
		return nil, err
	}
	return s.load(h, h.Last())
}
