// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/undo"
)

// readPresent reads what the planner asks for of the objects that exist. cluster may be nil.
func (p *planInput) readPresent(ctx context.Context, cluster *applier) error {
	needs := undo.PresentNeeds(&p.objects, p.scope)
	now := newStoreFinder(p)
	if cluster != nil && !p.From.Runs() {
		if err := p.askForPending(ctx, cluster, needs.Deleted); err != nil {
			return err
		}
	}
	for h, since := range needs.Records {
		q := versions.Query{Selection: p.selectionOf(h.Object), Since: versions.Moment{Time: since}}
		// Without them, the advised command stops at the next earlier version.
		_, _ = p.readRelated(ctx, p.ownSource(), q, all)
	}
	if p.From.IsBackup() { // which does not tell what exists
		p.objects.Unreadable = needs.Areas
		return nil
	}
	if needs.Disks {
		if err := now.readDisks(ctx); err != nil {
			return fmt.Errorf("nothing was changed, because keelsonctl can't check whether the plan would delete the data of a PVC: %w",
				err)
		}
	}
	p.objects.Unreadable = map[undo.Area]bool{}
	for area := range needs.Areas {
		plural, group, _ := strings.Cut(area.Resource, ".")
		q := versions.Query{Selection: p.selectionOf(registry.Key{Group: group, Resource: plural, Namespace: area.Namespace}), Since: versions.Newest}
		if _, err := p.readRelated(ctx, p.Source, q, all); errors.Is(err, rpctypes.ErrPermissionDenied) {
			p.notes = append(p.notes, fmt.Sprintf("can't check the existing %s: %v", area.Resource, err))
			p.objects.Unreadable[area] = true
		} else if err != nil {
			return err
		}
	}
	for _, ref := range needs.Objects {
		if _, err := now.read(ctx, ref); err != nil {
			return err
		}
	}
	err := p.readPending(ctx, needs.Incident)
	if errors.Is(err, rpctypes.ErrPermissionDenied) {
		p.notes = append(p.notes, fmt.Sprintf("can't search for other objects that are still being deleted: %v", err))
	} else if err != nil {
		return err
	}
	p.objects.AskedCluster = cluster != nil
	if cluster == nil {
		return nil
	}
	for h, then := range needs.Converted {
		if err := p.convert(ctx, cluster, h, then); err != nil {
			return fmt.Errorf("%s: %w", h.Where(), err)
		}
	}
	return nil
}

// readRelated adds the selected objects that keep accepts, and returns them.
func (p *planInput) readRelated(ctx context.Context, from versions.Source, q versions.Query, keep func(versions.Version) bool) ([]*undo.KeyHistory, error) {
	found := map[*undo.KeyHistory]bool{}
	period, err := from.Read(ctx, q, func(v versions.Version) error {
		if !keep(v) {
			return nil
		}
		h, err := p.addTo(p.objects.Related, v, nil)
		found[h] = true
		return err
	})
	if err != nil {
		return nil, err
	}
	for h := range found {
		if q.Since == p.since {
			h.Then = period.Since
		}
	}
	return slices.Collect(maps.Keys(found)), nil
}

func all(versions.Version) bool { return true }

// readDisks reads the PVCs and PVs, the Pods beside a PVC that is being deleted, and what all these would go with.
func (s *storeFinder) readDisks(ctx context.Context) error {
	since := versions.Newest
	if s.scope.Reverts { // which asks which PVCs are new
		since = s.since
	}
	queue, err := s.readRelated(ctx, s.Source, versions.Query{Selection: s.builtin(undo.PVCs, ""), Since: since}, all)
	if err != nil {
		return err
	}
	selections := []versions.Selection{s.builtin(undo.PVs, "")}
	for _, pvc := range queue {
		isListed := slices.ContainsFunc(selections, func(one versions.Selection) bool { return one.Namespace == pvc.Object.Namespace })
		if pvc.IsPending() && !isListed {
			selections = append(selections, s.builtin(undo.Pods, pvc.Object.Namespace))
		}
	}
	for _, selection := range selections {
		found, err := s.readRelated(ctx, s.Source, versions.Query{Selection: selection, Since: versions.Newest}, all)
		if err != nil {
			return err
		}
		queue = append(queue, found...)
	}
	return s.readAncestors(ctx, queue)
}

// readAncestors reads the owners, the namespaces and the CRDs of some objects, and theirs.
func (s *storeFinder) readAncestors(ctx context.Context, queue []*undo.KeyHistory) error {
	seen := map[undo.Reference]bool{}
	for i := 0; i < len(queue); i++ {
		for _, ref := range s.objects.Parents(queue[i]) {
			if seen[ref] {
				continue
			}
			seen[ref] = true
			parent, err := s.read(ctx, ref)
			if err != nil {
				return err
			}
			if parent != nil {
				queue = append(queue, parent)
			}
		}
	}
	return nil
}

// convert asks kube-apiserver for an object in the API version that it had. If that is not served, the plan says so.
func (p *planInput) convert(ctx context.Context, cluster *applier, h *undo.KeyHistory, then *undo.Version) error {
	r, err := cluster.Resource(ctx, then.Kind())
	if errors.Is(err, kube.ErrNotServed) {
		return nil
	}
	if err != nil || r.Version != then.Kind().Version {
		return err
	}
	live, err := cluster.Get(ctx, r, h.Object.Namespace, h.Object.Name)
	if kube.IsTransient(err) {
		p.notes = append(p.notes, fmt.Sprintf("%s can't be converted to its old API version: %v", h.Where(), err))
		return nil
	}
	if live == nil {
		return err
	}
	value, err := live.MarshalJSON()
	if err != nil {
		return err
	}
	h.Converted, err = p.versionOf(versions.Version{Object: h.Object, Revision: h.Last().Revision, Value: value})
	return err
}
