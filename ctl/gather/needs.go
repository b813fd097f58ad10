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
	"strconv"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/undo"
)

// This file reads the objects that the plan's objects need, and the workloads that may need the plan's objects.

// neededSearch is a search for the deletions of needed objects. If it is for the PVCs of a StatefulSet, it has a prefix
// of their names.
type neededSearch struct {
	versions.Selection
	prefix string
}

// readDeletedNeeds reads the deletions of the needed objects.
func (p *Input) readDeletedNeeds(ctx context.Context, needs undo.Past) error {
	isSearched := func(id undo.ID) bool {
		was := p.isSearched[id]
		p.isSearched[id] = true
		return was
	}
	for _, s := range p.selectionsOf(slices.DeleteFunc(needs.Needed, isSearched)) {
		p.needed = append(p.needed, neededSearch{Selection: s})
	}
	for _, id := range slices.DeleteFunc(needs.Claims, isSearched) {
		p.needed = append(p.needed, neededSearch{p.builtin(undo.PVCs, id.Namespace), id.Name})
	}
	for _, s := range p.needed {
		if err := p.unlessDenied(resourceOf(s.Selection), p.searchNeeded(ctx, s)); err != nil {
			return err
		}
	}
	return nil
}

func resourceOf(s versions.Selection) string {
	return cli.ResourceName(s.Resource.Group, s.Resource.Plural)
}

// searchNeeded lets a resource whose history is short pass. Most needed objects still exist, and the verdict reports
// the others.
func (p *Input) searchNeeded(ctx context.Context, s neededSearch) error {
	since := p.sinceForNeeds()
	res, err := p.search(ctx, s.Selection, since)
	if err != nil {
		return err
	}
	if res.lacksCrowded() || (res.Shorter && !res.covered() && res.resource() != undo.Secrets) {
		p.Objects.PastIsShort[res.resource()] = true
	} else if _, err := p.searchCounting(ctx, s.Selection, since); err != nil {
		return err
	}
	return p.fetch(ctx, res, func(l *links) bool { return strings.HasPrefix(l.name, s.prefix) })
}

// sinceForNeeds goes back to the backup in which an argument was found, because what it needs may have gone with it.
func (p *Input) sinceForNeeds() versions.Moment {
	since := p.sinceForTypes()
	if since != (versions.Moment{}) {
		return since
	}
	for _, res := range p.results {
		if res.filled != nil && res.since == (versions.Moment{}) && len(res.histories) > 0 {
			begins := max(res.filled.origin().First, 1)
			since.Revision = min(cmp.Or(since.Revision, begins), begins)
		}
	}
	return since
}

// selectionsOf returns a selection for each resource of some built-in objects.
func (p *Input) selectionsOf(ids []undo.ID) (all []versions.Selection) {
	keys := map[string][]string{} // by resource
	for _, id := range ids {
		keys[id.Resource] = append(keys[id.Resource], id.Key(p.Prefix).String())
	}
	for _, resource := range slices.Sorted(maps.Keys(keys)) {
		s := p.builtin(resource, "")
		if s.Resource.Namespaced {
			s.Namespace = p.ConfinedTo()
		}
		s.Facts = resource == undo.PVs
		s.Keys = slices.Compact(slices.Sorted(slices.Values(keys[resource])))
		all = append(all, s)
	}
	return all
}

// unlessDenied notes a resource that the user may not read, and returns any other error.
func (p *Input) unlessDenied(resource string, err error) error {
	if !errors.Is(err, rpctypes.ErrPermissionDenied) {
		return err
	}
	p.Objects.Unreadable[undo.Area{Resource: resource}] = true
	if !p.Scope.IsConfined || resource != clusterRoles { // few owners may read those
		p.remark(fmt.Sprintf("warning: can't check the %s that the objects need: %v", resource, err))
	}
	return nil
}

const clusterRoles = "clusterroles." + undo.RBACGroup

// readPresentNeeds reads the needed objects as they are now, unless the plan has their histories.
func (p *Input) readPresentNeeds(ctx context.Context, ids []undo.ID) error {
	ids = slices.DeleteFunc(ids, func(id undo.ID) bool {
		isJudged := slices.Contains([]string{undo.Secrets, undo.ConfigMaps, undo.PVCs, undo.PVs}, id.Resource)
		h := p.Objects.Histories[id.Key(p.Prefix).String()]
		return !isJudged || (h != nil && !h.Last().Assumed)
	})
	for _, s := range p.selectionsOf(ids) {
		_, err := p.readRelated(ctx, p.ownSource(), versions.Query{Selection: s, Since: versions.Newest})
		if err == nil && slices.ContainsFunc(p.closed, func(r registry.Resource) bool { return s.Has(r.Group, r.Plural) }) {
			err = rpctypes.ErrPermissionDenied
		}
		if err := p.unlessDenied(resourceOf(s), err); err != nil {
			return err
		}
	}
	return nil
}

// askForNeeds is readPresentNeeds for a source that does not tell what exists.
func (p *Input) askForNeeds(ctx context.Context, cluster *kube.Client, ids []undo.ID) error {
	live := make([]*unstructured.Unstructured, len(ids))
	errs := make([]error, len(ids))
	err := inParallel(ctx, len(ids), func(i int) {
		k := ids[i].Key(p.Prefix)
		r := kube.Resource{Group: k.Group, Version: "v1", Resource: k.Resource, Namespaced: k.Namespace != ""}
		live[i], errs[i] = cluster.Get(ctx, r, k.Namespace, k.Name)
	})
	for i, id := range ids {
		if errs[i] != nil {
			p.Objects.Unreadable[undo.Area{Resource: id.Resource}] = true
			p.remark(fmt.Sprintf("warning: can't check all %s that the objects need", id.Resource))
		} else if live[i] != nil && err == nil {
			err = p.addLive(id, live[i], false)
		}
		// A backup has no deletion that was after its end.
		p.Objects.PastIsShort[id.Resource] = p.Objects.PastIsShort[id.Resource] || !p.AssumesAll()
	}
	return err
}

// addLive adds an object of the cluster to the related objects. isPartial says that it has only metadata.
func (p *Input) addLive(id undo.ID, o *unstructured.Unstructured, isPartial bool) (err error) {
	k := id.Key(p.Prefix)
	v := versions.Version{Key: k.String(), Object: k}
	if v.Revision, err = strconv.ParseInt(o.GetResourceVersion(), 10, 64); err != nil {
		return fmt.Errorf("%s has no revision of the store: %w", v.Key, err)
	}
	if v.Value, err = o.MarshalJSON(); err != nil {
		return err
	}
	if isPartial {
		v.StoredSize = len(v.Value)
	}
	_, err = p.addTo(p.Objects.Related, v, nil)
	return err
}

// inParallel calls fn for the numbers below a count, until ctx ends.
func inParallel(ctx context.Context, count int, fn func(i int)) error {
	var group errgroup.Group
	group.SetLimit(inFlight)
	for i := range count {
		group.Go(func() error {
			fn(i)
			return ctx.Err()
		})
	}
	return group.Wait()
}

// fewNamespaces is how many namespaces are read one by one. For more, one read of the whole cluster is quicker.
const fewNamespaces = 8

// readWorkloads adds the workloads that exist in some namespaces. An empty name stands for all.
func (p *Input) readWorkloads(ctx context.Context, namespaces []string) error {
	namespaces = slices.Compact(slices.Sorted(slices.Values(namespaces)))
	if len(namespaces) > fewNamespaces {
		namespaces = []string{""}
	}
	for _, namespace := range namespaces {
		namespace = p.within(namespace)
		if p.From.IsBackup() || p.hasWorkloads[namespace] || p.hasWorkloads[""] {
			continue
		}
		p.hasWorkloads[namespace] = true
		if err := p.unlessDenied("workloads", p.readWorkloadsOf(ctx, namespace)); err != nil {
			return err
		}
	}
	return nil
}

// readWorkloadsOf leaves out the Pods, ReplicaSets and Jobs that have owners, because there are very many.
func (p *Input) readWorkloadsOf(ctx context.Context, namespace string) error {
	whole := versions.Selection{Prefix: p.Prefix, Namespace: namespace}
	unowned := whole
	for _, resource := range undo.Workloads {
		r := *p.builtin(resource, "").Resource
		if slices.Contains([]string{undo.Pods, "replicasets.apps", "jobs.batch"}, resource) {
			unowned.Group = append(unowned.Group, r)
		} else {
			whole.Group = append(whole.Group, r)
		}
	}
	if _, err := p.readRelated(ctx, p.ownSource(), versions.Query{Selection: whole, Since: versions.Newest}); err != nil {
		return err
	}
	return p.readChosen(ctx, versions.Query{Selection: unowned, Since: versions.Newest}, func(l *links) bool { return len(l.owners) == 0 })
}
