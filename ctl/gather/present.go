// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/undo"
)

// readPresent reads what the planner asks for of the objects that exist.
func (p *Input) readPresent(ctx context.Context, r *Request) error {
	needs := undo.PresentNeeds(&p.Objects, p.Scope)
	if r.Cluster != nil && !p.From.Runs() {
		if err := p.askForPending(ctx, r.Cluster, needs.Deleted); err != nil {
			return err
		}
	}
	for h, since := range needs.Records {
		q := versions.Query{Selection: p.selectionOf(h.Object), Since: versions.Moment{Time: since}}
		// Without them, the advised command stops at the next earlier version.
		_, _ = p.readRelated(ctx, p.ownSource(), q)
	}
	if p.From.IsBackup() { // which does not tell what exists
		maps.Copy(p.Objects.Unreadable, needs.Areas)
		if r.Cluster == nil {
			return nil
		}
		return p.askForNeeds(ctx, r.Cluster, needs.Needed)
	}
	if err := p.readStored(ctx, needs); err != nil {
		return err
	}
	if err := p.readClosed(ctx, r, needs.Closed); err != nil {
		return err
	}
	p.Objects.AskedCluster = r.Cluster != nil
	if r.Cluster == nil {
		return nil
	}
	for h, then := range needs.Converted {
		if err := p.convert(ctx, r.Cluster, h, then); err != nil {
			return fmt.Errorf("%s: %w", h.Where(), err)
		}
	}
	return nil
}

// readStored reads the part of the present that the source has.
func (p *Input) readStored(ctx context.Context, needs undo.Present) error {
	now := NewFinder(p)
	if needs.Disks {
		err := now.readDisks(ctx)
		p.Objects.DisksAreClosed = p.Scope.IsConfined && errors.Is(err, rpctypes.ErrPermissionDenied)
		if err != nil && !p.Objects.DisksAreClosed {
			return fmt.Errorf("nothing was changed, because keelsonctl can't check whether the plan would delete the data of a PVC: %w",
				err)
		}
	}
	if err := p.readAreas(ctx, needs.Areas); err != nil {
		return err
	}
	for _, s := range selectionsOfKeys(p.Reader, needs.HelmReleases) {
		if _, err := p.readRelated(ctx, p.ownSource(), versions.Query{Selection: s, Since: p.Since}); ignoreDenial(err) != nil {
			return err
		}
	}
	if _, err := now.readAll(ctx, needs.Objects); err != nil {
		return err
	}
	if err := p.readPresentNeeds(ctx, needs.Needed); err != nil {
		return err
	}
	if err := p.readWorkloads(ctx, needs.Workloads); err != nil {
		return err
	}
	if err := p.readHidden(ctx, needs); err != nil {
		return err
	}
	err := p.readPending(ctx, needs)
	if errors.Is(err, rpctypes.ErrPermissionDenied) {
		p.remark(fmt.Sprintf("can't search for other objects that are still being deleted: %v", err))
		return nil
	}
	return err
}

// readAreas adds all objects that exist in some areas.
func (p *Input) readAreas(ctx context.Context, areas map[undo.Area]bool) error {
	for area := range areas {
		q := versions.Query{Selection: p.selectionOfArea(area), Since: versions.Newest}
		if _, err := p.readRelated(ctx, p.Source, q); errors.Is(err, rpctypes.ErrPermissionDenied) {
			p.remark(fmt.Sprintf("can't check the existing %s: %v", area.Resource, err))
			p.Objects.Unreadable[area] = true
		} else if err != nil {
			return err
		}
	}
	return nil
}

// readRelated adds the selected objects, and returns them. No step writes a related object, so Secrets are masked.
func (p *Input) readRelated(ctx context.Context, from versions.Source, q versions.Query) ([]*undo.KeyHistory, error) {
	found := map[*undo.KeyHistory]bool{}
	q.Masked = true
	period, err := from.Read(ctx, q, func(v versions.Version) error {
		h, err := p.addTo(p.Objects.Related, v, nil)
		found[h] = true
		return err
	})
	if err != nil {
		return nil, err
	}
	p.closed = append(p.closed, period.Closed...)
	for h := range found {
		if q.Since == p.Since {
			h.Then = period.Since
		}
	}
	return slices.Collect(maps.Keys(found)), nil
}

// readChosen adds those of the selected objects that still exist and are wanted, as they are now.
func (p *Input) readChosen(ctx context.Context, q versions.Query, wanted func(*links) bool) error {
	var keys []string
	q.Detail = versions.Links
	_, err := p.ownSource().Read(ctx, q, func(v versions.Version) error {
		var l links
		l.add(v)
		if v.Next == 0 && wanted(&l) {
			keys = append(keys, v.Key)
		}
		return nil
	})
	if err != nil {
		return err
	}
	slices.Sort(keys)
	return p.readKeys(ctx, q.Selection, keys)
}

// readKeys adds some of the selected objects, as they are now. The keys are in order.
func (p *Input) readKeys(ctx context.Context, s versions.Selection, keys []string) error {
	if len(keys) == 0 {
		return nil
	}
	s.Keys = keys
	_, err := p.readRelated(ctx, p.ownSource(), versions.Query{Selection: s, Since: versions.Newest})
	return err
}

// readDisks reads the PVCs and PVs, the Pods beside a PVC that is being deleted, and what all these would go with. A
// step in a namespace can only affect the PVCs of that namespace.
func (s *Finder) readDisks(ctx context.Context) error {
	since := versions.Newest
	if s.Scope.Reverts { // which asks which PVCs are new
		since = s.Since
	}
	namespace := cmp.Or(s.ConfinedTo(), s.onlyNamespace())
	pvcs, err := s.readRelated(ctx, s.Source, versions.Query{Selection: s.builtin(undo.PVCs, namespace), Since: since})
	if err != nil {
		return err
	}
	volumes, err := s.readVolumes(ctx, namespace, pvcs)
	if err != nil {
		return err
	}
	all := slices.Concat(pvcs, volumes)
	hasPods := map[string]bool{}
	for _, pvc := range pvcs {
		if !pvc.IsPending() || hasPods[pvc.Object.Namespace] {
			continue
		}
		hasPods[pvc.Object.Namespace] = true
		pods, err := s.readRelated(ctx, s.Source, versions.Query{Selection: s.builtin(undo.Pods, pvc.Object.Namespace), Since: versions.Newest})
		if err != nil {
			return err
		}
		all = append(all, pods...)
	}
	return s.readAncestors(ctx, all)
}

// onlyNamespace returns the one namespace that the plan can affect, or "" if there is no such namespace.
func (p *Input) onlyNamespace() string {
	namespaces := map[string]bool{}
	for _, h := range p.Objects.Histories {
		isOnlyCreated := h.Object.Namespace == "" && h.Last().Deleted
		isUnchanged := h.Last().Revision <= h.Then
		if !isOnlyCreated && !isUnchanged {
			namespaces[h.Object.Namespace] = true
		}
	}
	if len(namespaces) != 1 {
		return ""
	}
	return slices.Collect(maps.Keys(namespaces))[0]
}

// readVolumes reads the PVs of the PVCs in a namespace, or all PVs.
func (s *Finder) readVolumes(ctx context.Context, namespace string, pvcs []*undo.KeyHistory) ([]*undo.KeyHistory, error) {
	if namespace == "" {
		return s.readRelated(ctx, s.Source, versions.Query{Selection: s.builtin(undo.PVs, ""), Since: versions.Newest})
	}
	var refs []undo.Reference
	for _, h := range pvcs {
		pvc, _ := s.load(h, h.Last()) // the plan reports a PVC that exists and can't be read
		if name := undo.Text(pvc, "spec", "volumeName"); name != "" {
			refs = append(refs, undo.Reference{Kind: undo.PVKind.GroupKind(), Name: name})
		}
	}
	return s.readAll(ctx, refs)
}

// readAncestors reads the owners, the namespaces and the CRDs of some objects, and theirs, one generation at a time.
func (s *Finder) readAncestors(ctx context.Context, generation []*undo.KeyHistory) (err error) {
	seen := map[undo.Reference]bool{}
	for len(generation) > 0 && err == nil {
		var parents []undo.Reference
		for _, h := range generation {
			for _, ref := range s.Objects.Parents(h) {
				if !seen[ref] {
					seen[ref] = true
					parents = append(parents, ref)
				}
			}
		}
		generation, err = s.readAll(ctx, parents)
	}
	return err
}

// convert asks kube-apiserver for an object in the API version that it had. If that is not served, the plan says so.
func (p *Input) convert(ctx context.Context, cluster *kube.Client, h *undo.KeyHistory, then *undo.Version) error {
	r, err := cluster.Resource(ctx, then.Kind())
	if errors.Is(err, kube.ErrNotServed) {
		return nil
	}
	if err != nil || r.Version != then.Kind().Version {
		return err
	}
	live, err := cluster.Get(ctx, r, h.Object.Namespace, h.Object.Name)
	if kube.IsTransient(err) {
		p.remark(fmt.Sprintf("%s can't be converted to its old API version: %v", h.Where(), err))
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
