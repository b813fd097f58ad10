// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"cmp"
	"context"
	"slices"
	"sort"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/undo"
)

// The service can't tell who has owned a Secret that it has no key for, or whose content the history does not keep. The
// garbage collector follows an owner within seconds, so this file goes by the times of the deletions, as a plan does.

// write is a write to a key.
type write struct {
	key      string
	revision int64
}

// deletion is the end of an object.
type deletion struct {
	key      registry.Key
	revision int64
	time     time.Time
}

// departed finds the deletions among versions, which come in no order.
type departed struct {
	deletions map[write]deletion
	// replaced has the UID of the object that a write has replaced. It is empty if that object can't be read.
	replaced map[write]types.UID
}

func newDeparted() *departed {
	return &departed{deletions: map[write]deletion{}, replaced: map[write]types.UID{}}
}

// add adds a version. o is its object, or nil.
func (d *departed) add(v versions.Version, o *metav1.PartialObjectMetadata) {
	switch {
	case v.Deleted:
		d.deletions[write{v.Key, v.Revision}] = deletion{v.Object, v.Revision, v.Time}
	case v.Next == 0:
	case o == nil:
		d.replaced[write{v.Key, v.Next}] = ""
	default:
		d.replaced[write{v.Key, v.Next}] = o.UID
	}
}

// split returns the deletions of the readable objects by their UIDs. It returns the others by area, in their order.
func (d *departed) split(areaOf func(registry.Key) area) (readable map[types.UID]deletion, unreadable map[area][]deletion) {
	readable = map[types.UID]deletion{}
	unreadable = map[area][]deletion{}
	for w, one := range d.deletions {
		switch uid, isKnown := d.replaced[w]; {
		case uid != "":
			readable[uid] = one
		case isKnown:
			a := areaOf(one.key)
			unreadable[a] = append(unreadable[a], one)
		}
	}
	for _, some := range unreadable {
		slices.SortFunc(some, func(a, b deletion) int { return cmp.Compare(a.revision, b.revision) })
	}
	return readable, unreadable
}

// possibleDependents returns the closed types of which an unreadable object was deleted right after one of the Owners.
func (v *view) possibleDependents(ctx context.Context, all family, gone *departed) (map[types.UID][]string, error) {
	possible := map[types.UID][]string{}
	readable, unreadable := gone.split(v.areaOf)
	for a, deletions := range unreadable {
		isOpen, err := v.isOpen(ctx, a)
		if err != nil {
			return nil, err
		}
		if isOpen { // the plan has these objects, and knows that it can't read them
			continue
		}
		for owner, after := range v.request.Owners {
			end, isDeleted := readable[owner]
			next := sort.Search(len(deletions), func(i int) bool { return deletions[i].revision > after })
			if !isDeleted || next == len(deletions) || deletions[next].time.Sub(end.time) > undo.Nearby {
				continue
			}
			isTold, err := v.isTold(ctx, all, owner, deletions[next].revision)
			if err != nil {
				return nil, err
			}
			if isTold {
				possible[owner] = append(possible[owner], cli.ResourceName(a.group, a.resource))
			}
		}
	}
	return possible, nil
}
