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
// the hidden ones, and whether the owners of the user's own objects still exist.

// linked is an object with the owners that it has had.
type linked struct {
	key registry.Key
	// lives says that the object exists, and is not being deleted.
	lives bool
	// owners has the last revision at which the object had each owner.
	owners map[types.UID]int64
}

// family has the objects of a selection by their UIDs.
type family map[types.UID]*linked

// tellRelatives sets the result of a request with Owners.
func (v *view) tellRelatives(ctx context.Context, s versions.Selection) error {
	gone := newDeparted()
	all, err := v.readFamily(ctx, s, gone)
	if err != nil {
		return err
	}
	if v.result.Possible, err = v.possibleDependents(ctx, all, gone); err != nil {
		return err
	}
	if v.result.Living, err = v.livingOwners(ctx, all); err != nil {
		return err
	}
	v.result.Hidden, err = v.hiddenDependents(ctx, all)
	return err
}

// livingOwners returns the existing objects to which the Owners of the request refer. The user has read those
// references, and needs to know whether a restored object can keep them.
func (v *view) livingOwners(ctx context.Context, all family) ([]types.UID, error) {
	living := map[types.UID]bool{}
	for uid := range v.request.Owners {
		if all[uid] == nil || len(all[uid].owners) == 0 {
			continue
		}
		isOpen, err := v.isOpen(ctx, v.areaOf(all[uid].key))
		if err != nil {
			return nil, err
		}
		for owner := range all[uid].owners {
			if isOpen && all[owner] != nil && all[owner].lives {
				living[owner] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(living)), nil
}

// hiddenDependents returns the closed types that the Owners of the request have owned.
func (v *view) hiddenDependents(ctx context.Context, all family) (map[types.UID][]string, error) {
	hidden := map[types.UID][]string{}
	holders := all.aboveWorkloads()
	for uid, dependent := range all {
		if len(dependent.owners) == 0 {
			continue
		}
		isOpen, err := v.isOpen(ctx, v.areaOf(dependent.key))
		if err != nil {
			return nil, err
		}
		if isOpen {
			continue
		}
		// Many add-ons keep a record below each Pod, and nobody misses those. So indirect owners count only if a PVC or
		// a Pod would go, too.
		owners := dependent.owners
		if _, isHolder := holders[uid]; isHolder {
			owners = all.ancestors(uid)
		}
		resource := cli.ResourceName(dependent.key.Group, dependent.key.Resource)
		for owner, last := range owners {
			isTold, err := v.isTold(ctx, all, owner, last)
			if err != nil {
				return nil, err
			}
			if isTold && !slices.Contains(hidden[owner], resource) {
				hidden[owner] = append(hidden[owner], resource)
			}
		}
	}
	return hidden, nil
}

// isTold says whether the user learns of a dependent that an owner has had until a revision. The user knows the UIDs of
// hidden owners from references, and must learn nothing by asking for those.
func (v *view) isTold(ctx context.Context, all family, owner types.UID, last int64) (bool, error) {
	after, isAsked := v.request.Owners[owner]
	switch {
	case !isAsked || last < after:
		return false, nil
	case all[owner] == nil: // it is outside of the selection
		return v.isOpen(ctx, area{"*", "*", ""})
	}
	return v.isOpen(ctx, v.areaOf(all[owner].key))
}

// searchedForDependents returns the selection in which dependents are searched. Unlike narrow, it keeps the closed
// resources.
func (v *view) searchedForDependents(ctx context.Context, s versions.Selection, since versions.Moment) (versions.Selection, error) {
	own := versions.Query{Selection: versions.Selection{Prefix: v.prefix, Namespace: v.request.Namespace}, Since: since}
	if s.Has(secrets.Group, secrets.Plural) || own.Namespace == "" {
		own.Resource = &secrets
		return own.Selection, nil
	}
	var err error
	own.Group, err = v.resourcesOf(ctx, &own)
	return own.Selection, err
}

// readFamily reads the links of the objects since the first revision that an owner needs. It also fills gone.
func (v *view) readFamily(ctx context.Context, s versions.Selection, gone *departed) (all family, err error) {
	first := slices.Min(append(slices.Collect(maps.Values(v.request.Owners)), v.source.newest))
	q := versions.Query{Since: versions.Moment{Revision: max(first, 1)}, Detail: versions.Links, Withheld: true}
	if q.Selection, err = v.searchedForDependents(ctx, s, q.Since); err != nil {
		return nil, err
	}
	all = family{}
	_, err = v.source.Read(ctx, q, func(version versions.Version) error {
		if v.isOfEarlierNamespace(version) {
			return nil
		}
		o, _ := manifest.Metadata(v.keys.Decrypt(ctx, version.Key, version.Value)) // gone notes one that can't be read
		gone.add(version, o)
		if o == nil {
			return nil
		}
		if all[o.UID] == nil {
			all[o.UID] = &linked{key: version.Object, owners: map[types.UID]int64{}}
		}
		last := version.Next - 1
		if version.Next == 0 {
			last = math.MaxInt64
			all[o.UID].lives = o.DeletionTimestamp == nil
		}
		for _, ref := range o.OwnerReferences {
			all[o.UID].owners[ref.UID] = max(all[o.UID].owners[ref.UID], last)
		}
		return nil
	})
	return all, err
}

// aboveWorkloads returns the objects with which a PVC or a Pod would be deleted.
func (all family) aboveWorkloads() map[types.UID]int64 {
	var workloads []types.UID
	for uid, o := range all {
		if isOf(o.key, pvcs) || isOf(o.key, registry.Resource{Plural: undo.Pods}) {
			workloads = append(workloads, uid)
		}
	}
	return all.ancestors(workloads...)
}

// ancestors returns the direct and indirect owners of some objects, each with the last revision at which it owned
// something on the way. Owners can form a cycle.
func (all family) ancestors(uids ...types.UID) map[types.UID]int64 {
	found := map[types.UID]int64{}
	queue := slices.Clone(uids)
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
