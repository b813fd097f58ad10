// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"context"
	"maps"
	"slices"
	"strings"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo"
)

// What has caused an incident may have no write in the window, as a namespace whose deletion has been stuck for hours.
// Or it may be outside of the searched namespace, as a Kustomization. This file reads such objects by their names.

// readContext reads the context of some incidents, and says whether any of it was new.
func (s *search) readContext(ctx context.Context, incidents []*undo.Incident) (isNew bool, _ error) {
	var wanted undo.Context
	for _, i := range incidents {
		wanted.AddContext(i)
	}
	isAsked := func(what any) bool {
		was := s.asked[what]
		s.asked[what] = true
		isNew = isNew || !was
		return was
	}
	ids := wanted.Objects
	for _, owner := range wanted.Owners {
		if isAsked(owner) {
			continue
		}
		if t, err := s.Resource(ctx, owner.Kind.String()); err == nil { // otherwise the owner does not exist
			if !t.Namespaced {
				owner.Namespace = ""
			}
			ids = append(ids, undo.ID{Resource: cli.ResourceName(t.Group, t.Plural), Namespace: owner.Namespace, Name: owner.Name})
		}
	}
	for _, release := range wanted.Releases {
		if isAsked(release) {
			continue
		}
		records, err := s.recordsOf(ctx, release)
		if err != nil {
			return false, err
		}
		ids = append(ids, records...)
	}
	for _, selection := range selectionsOfKeys(s.Reader, slices.DeleteFunc(ids, func(id undo.ID) bool { return isAsked(id) })) {
		if err := s.readUnchanged(ctx, selection); err != nil {
			return false, err
		}
	}
	return isNew, nil
}

// window returns the query for all versions that some objects have had in the window.
func (s *search) window(selection versions.Selection) versions.Query {
	return versions.Query{Selection: selection, Since: versions.Moment{Revision: s.since}, Until: versions.Moment{Revision: s.until}}
}

func (s *search) readUnchanged(ctx context.Context, selection versions.Selection) error {
	facts, _, err := history.ReadFacts(ctx, s.Source, s.window(selection), func(*versions.Version) error { return nil })
	s.add(facts)
	return ignoreDenial(err)
}

// recordsOf returns the records that a release has had in the window.
func (s *search) recordsOf(ctx context.Context, release undo.ID) (records []undo.ID, _ error) {
	t, _ := manifest.Find(undo.Secrets)
	q := s.window(versions.Selection{Prefix: s.Prefix, Resource: &t.Resource, Namespace: release.Namespace})
	q.Detail = versions.NoValue
	q.Withheld = true
	_, err := s.Source.Read(ctx, q, func(v versions.Version) error {
		if strings.HasPrefix(v.Object.Name, undo.RecordPrefix(release.Name)) {
			records = append(records, undo.ID{Resource: undo.Secrets, Namespace: v.Object.Namespace, Name: v.Object.Name})
		}
		return nil
	})
	return records, ignoreDenial(err)
}

// selectionsOfKeys returns a selection for each resource of some objects, as far as the user may read them. An ID
// without a name stands for all objects of its resource.
func selectionsOfKeys(r *history.Reader, ids []undo.ID) (all []versions.Selection) {
	byResource := map[string][]undo.ID{}
	for _, id := range ids {
		isOwn := id.Namespace == r.Namespace || (id.Resource == undo.Namespaces && id.Name == r.Namespace && !r.From.Access.HidesNamespace)
		if isOwn || !r.From.Access.IsConfined || r.Namespace == "" {
			byResource[id.Resource] = append(byResource[id.Resource], id)
		}
	}
	for _, resource := range slices.Sorted(maps.Keys(byResource)) {
		first := byResource[resource][0]
		k := first.Key(r.Prefix)
		isAll := slices.ContainsFunc(byResource[resource], func(id undo.ID) bool { return id.Name == "" })
		s := versions.Selection{Prefix: r.Prefix, Resource: &registry.Resource{Group: k.Group, Plural: k.Resource, Namespaced: isAll || k.Namespace != ""}}
		if r.From.Access.IsConfined && s.Resource.Namespaced {
			s.Namespace = r.Namespace
		}
		for _, id := range byResource[resource] {
			s.Keys = append(s.Keys, id.Key(r.Prefix).String())
		}
		slices.Sort(s.Keys)
		if s.Keys = slices.Compact(s.Keys); isAll {
			s.Keys = nil
		}
		all = append(all, s)
	}
	return all
}
