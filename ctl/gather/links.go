// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"context"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo"
)

// An object's dependents may be anywhere in its namespace, or in the whole cluster. Much else may have been deleted
// there since. This file tells the dependents from the rest by their owner references, so that the rest is not read.

// links is what a search has found out about the objects that have had one key.
type links struct {
	name                 string
	uids, owners         []types.UID
	isDeleted, isPending bool
	// isUnreadable says that a version is encrypted, or that its content is lost. Such an object may have any owner.
	isUnreadable bool
	// isLinked says that a chain of owner references connects the object with one in the plan.
	isLinked bool
	// isComplete says that the links of all versions were read, and isFetched that the whole versions were.
	isComplete, isFetched bool
	// deployers are those that the object names, once hasMarks is set.
	deployers []undo.ID
	hasMarks  bool
}

func (l *links) add(v versions.Version) {
	if v.Deleted {
		l.isDeleted = true
		return
	}
	o, err := manifest.Metadata(v.Value)
	if err != nil {
		l.isUnreadable = true
		return
	}
	l.isPending = l.isPending || (v.Next == 0 && o.DeletionTimestamp != nil)
	l.uids = withUID(l.uids, o.UID)
	for _, owner := range o.OwnerReferences {
		l.owners = withUID(l.owners, owner.UID)
	}
}

func withUID(all []types.UID, uid types.UID) []types.UID {
	if uid == "" || slices.Contains(all, uid) {
		return all
	}
	return append(all, uid)
}

// fetchLinked adds those found objects that may be dependents or owners of the objects that were read, and those whose
// deletions are pending. A Secret that is only pending is just related to the plan, so its content is not needed.
func (p *Input) fetchLinked(ctx context.Context, results []*queryResult) error {
	hasOthers := func(res *queryResult) bool {
		return slices.ContainsFunc(slices.Collect(maps.Keys(res.found)), func(key string) bool { return p.Objects.Histories[key] == nil })
	}
	if !slices.ContainsFunc(results, hasOthers) {
		return nil
	}
	for _, res := range results {
		if err := p.readLinks(ctx, res); err != nil {
			return err
		}
	}
	p.markLinked(results)
	for _, res := range results {
		isWanted := func(l *links) bool {
			return l.isLinked || l.isUnreadable || (l.isPending && res.resource() != undo.Secrets)
		}
		if err := p.fetch(ctx, res, isWanted); err != nil {
			return err
		}
		pending := res.keys(func(l *links) bool { return l.isPending && !l.isFetched })
		if err := p.readKeys(ctx, res.Selection, pending); err != nil {
			return err
		}
	}
	return nil
}

// fetchDeployed adds those found objects that name one of some deployers.
func (p *Input) fetchDeployed(ctx context.Context, results []*queryResult, deployers []undo.ID) error {
	if len(deployers) == 0 {
		return nil
	}
	isDeployed := func(l *links) bool {
		return slices.ContainsFunc(l.deployers, func(id undo.ID) bool { return slices.Contains(deployers, id) })
	}
	for _, res := range results {
		if err := p.readMarks(ctx, res); err != nil {
			return err
		}
		if err := p.fetch(ctx, res, isDeployed); err != nil {
			return err
		}
	}
	return nil
}

// readMarks reads the deployers of the found objects. Only a whole version has annotations. An object with an owner,
// such as a Pod, follows that owner instead.
func (p *Input) readMarks(ctx context.Context, res *queryResult) error {
	q := p.queryOf(res, versions.Whole)
	q.Masked = true
	if q.Keys = res.keys(func(l *links) bool { return !l.hasMarks && !l.isFetched && len(l.owners) == 0 }); len(q.Keys) == 0 {
		return nil
	}
	_, err := p.Source.Read(ctx, q, func(v versions.Version) error {
		l := res.found[v.Key]
		l.hasMarks = true
		if o, err := manifest.Metadata(v.Value); err == nil { // fetchLinked has added those that can't be read
			l.deployers = append(l.deployers, undo.DeployersOf(o)...)
		}
		return nil
	})
	return err
}

// readLinks reads the links of all versions of the found objects.
func (p *Input) readLinks(ctx context.Context, res *queryResult) error {
	q := p.queryOf(res, versions.Links)
	if q.Keys = res.keys(func(l *links) bool { return !l.isComplete }); len(q.Keys) == 0 {
		return nil
	}
	_, err := p.Source.Read(ctx, q, func(v versions.Version) error {
		res.found[v.Key].add(v)
		res.found[v.Key].isComplete = true
		return nil
	})
	return err
}

// markLinked follows the owner references of the objects that were read, in both directions.
func (p *Input) markLinked(results []*queryResult) {
	neighbours := map[types.UID][]*links{}
	var queue []types.UID
	for _, res := range results {
		for key, l := range res.found {
			uids := slices.Concat(l.uids, l.owners)
			for _, uid := range uids {
				neighbours[uid] = append(neighbours[uid], l)
			}
			if p.Objects.Histories[key] != nil {
				queue = append(queue, uids...)
			}
		}
	}
	for _, h := range p.Objects.Histories { // some are outside of the searches, or only in a backup
		for _, v := range h.Versions {
			queue = append(queue, v.UID())
		}
	}
	for i := 0; i < len(queue); i++ {
		for _, l := range neighbours[queue[i]] {
			l.isLinked = true
			queue = append(append(queue, l.uids...), l.owners...)
		}
		delete(neighbours, queue[i])
	}
}
