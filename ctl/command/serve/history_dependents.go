// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"context"
	"maps"
	"math"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo"
)

// An undo that restores or deletes an owner is not whole without its dependents. This file tells the user the types of
// the hidden ones, and nothing else about them.

// linked is an object with the owners that it has had.
type linked struct {
	key registry.Key
	// owners has the last revision at which the object had each owner.
	owners map[types.UID]int64
}

// family has the objects of a selection by their UIDs.
type family map[types.UID]*linked

// hiddenDependents returns the closed types that the Owners of the request have owned.
func (v *view) hiddenDependents(ctx context.Context, s versions.Selection) (map[types.UID][]string, error) {
	all, err := v.readFamily(ctx, s)
	if err != nil {
		return nil, err
	}
	hidden := map[types.UID][]string{}
	holders := all.aboveWorkloads()
	for uid, dependent := range all {
		for _, owner := range all.ownersAfter(uid, v.request.Owners, holders[uid]) {
			isTold, err := v.isHiddenBelow(ctx, dependent, all[owner])
			if err != nil {
				return nil, err
			}
			resource := cli.ResourceName(dependent.key.Group, dependent.key.Resource)
			if isTold && !slices.Contains(hidden[owner], resource) {
				hidden[owner] = append(hidden[owner], resource)
			}
		}
	}
	return hidden, nil
}

// isHiddenBelow says whether the user may read an owner, and not its dependent. The user knows the UIDs of hidden
// owners from references, and must learn nothing by asking for those. An owner outside of the selection is nil.
func (v *view) isHiddenBelow(ctx context.Context, dependent, owner *linked) (bool, error) {
	isOpen, err := v.isOpen(ctx, v.areaOf(dependent.key))
	switch {
	case err != nil || isOpen:
		return false, err
	case owner == nil:
		return v.isOpen(ctx, area{"*", "*", ""})
	}
	return v.isOpen(ctx, v.areaOf(owner.key))
}

// narrowToOwners returns the selection in which dependents are searched. Unlike narrow, it keeps the closed resources.
func (v *view) narrowToOwners(ctx context.Context, s versions.Selection, since versions.Moment) (versions.Selection, error) {
	own := versions.Query{Selection: versions.Selection{Prefix: v.prefix, Namespace: v.request.Namespace}, Since: since}
	if s.Has(secrets.Group, secrets.Plural) || own.Namespace == "" {
		own.Resource = &secrets
		return own.Selection, nil
	}
	var err error
	own.Group, err = v.resourcesOf(ctx, &own)
	return own.Selection, err
}

// readFamily reads the links of the objects since the first revision that an owner needs.
func (v *view) readFamily(ctx context.Context, s versions.Selection) (all family, err error) {
	first := slices.Min(append(slices.Collect(maps.Values(v.request.Owners)), v.source.newest))
	q := versions.Query{Since: versions.Moment{Revision: max(first, 1)}, Detail: versions.Links}
	if q.Selection, err = v.narrowToOwners(ctx, s, q.Since); err != nil {
		return nil, err
	}
	all = family{}
	_, err = v.source.Read(ctx, q, func(version versions.Version) error {
		o, _ := manifest.Metadata(v.keys.Decrypt(ctx, version.Key, version.Value)) // a deletion has no owners
		if o == nil || v.isOfEarlierNamespace(version) {
			return nil
		}
		if all[o.UID] == nil {
			all[o.UID] = &linked{key: version.Object, owners: map[types.UID]int64{}}
		}
		last := version.Next - 1
		if version.Next == 0 {
			last = math.MaxInt64
		}
		for _, ref := range o.OwnerReferences {
			all[o.UID].owners[ref.UID] = max(all[o.UID].owners[ref.UID], last)
		}
		return nil
	})
	return all, err
}

// aboveWorkloads returns the objects with which a PVC or a Pod would be deleted.
func (all family) aboveWorkloads() map[types.UID]bool {
	above := map[types.UID]bool{}
	for uid, o := range all {
		if isOf(o.key, pvcs) || isOf(o.key, registry.Resource{Plural: undo.Pods}) {
			for ancestor := range all.ancestors(uid) {
				above[ancestor] = true
			}
		}
	}
	return above
}

// ownersAfter returns those of some owners that an object has had at or after their revisions. Indirect owners count
// only if that is asked for: many add-ons keep a record below each Pod, and nobody misses those.
func (all family) ownersAfter(uid types.UID, asked map[types.UID]int64, indirect bool) (found []types.UID) {
	owners := all[uid].owners
	if indirect {
		owners = all.ancestors(uid)
	}
	for owner, last := range owners {
		if after, isAsked := asked[owner]; isAsked && last >= after {
			found = append(found, owner)
		}
	}
	return found
}

// ancestors returns the direct and indirect owners of an object, each with the last revision at which it owned
// something on the way. Owners can form a cycle.
func (all family) ancestors(uid types.UID) map[types.UID]int64 {
	found := map[types.UID]int64{}
	queue := []types.UID{uid}
	for i := 0; i < len(queue); i++ {
		if all[queue[i]] == nil {
			continue
		}
		for owner, last := range all[queue[i]].owners {
			if _, isKnown := found[owner]; !isKnown {
				queue = append(queue, owner)
			}
			found[owner] = max(found[owner], last)
		}
	}
	return found
}
