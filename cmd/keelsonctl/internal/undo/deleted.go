// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"context"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/internal/nature"
	"keelson.io/keelson/registry/object/manifest"
)

// This file chooses the deleted objects that revert hands to the steps of undelete, and their versions.

// deletedSince returns the item for the end of the object that had a version. Later ones with its name don't count.
func deletedSince(l *life, then *version) *item {
	all := l.deletions()
	d := all[slices.IndexFunc(all, func(d deletion) bool { return d.end.revision > then.revision })]
	return &item{life: l, deletion: deletion{d.versions, l.last()}, began: d.began()}
}

// chooseVersions adds what deleted objects need, and gives each the version of the moment. A program's records
// come back as they were last, because the world has moved on.
func (v *reverser) chooseVersions(ctx context.Context, s *search, passed []*life) error {
	if len(s.items) == 0 {
		return nil
	}
	ofMoment := slices.Collect(maps.Values(s.items))
	s.since = v.moment
	if err := s.addNeeded(ctx); err != nil {
		return err
	}
	s.choose()
	v.addYoungerRecords(s, passed)
	for _, i := range ofMoment {
		var last *unstructured.Unstructured
		if i.known != nil {
			last, _ = v.decode(i.life, i.known) // judge reports an object that can't be read
		}
		i.ended = last != nil && manifest.LeftOut(last) == manifest.Finished
		if then := i.at(i.then); last == nil || !v.hasSavedDisk(i, then, last) && !v.areUnproven(i.life, then, i.known) {
			i.wanted, i.known = then, then
		}
		if i.known.withheld {
			i.known = nil
		}
	}
	return nil
}

// addYoungerRecords adds the records that a program has written since, and that went with an object that comes back.
// Without them, it would hand out an address twice.
func (v *reverser) addYoungerRecords(s *search, passed []*life) {
	causes := map[int64]bool{}
	for _, i := range s.items {
		causes[i.began] = true
	}
	var added []*item
	for _, l := range passed {
		all := l.deletions()
		if len(all) == 0 || s.items[l.key] != nil || nature.OfResource(l.object.Group, l.object.Resource) != nature.Custom {
			continue
		}
		d := all[len(all)-1]
		s.items[l.key] = &item{life: l, deletion: d, began: d.began()}
		added = append(added, s.items[l.key])
	}
	s.choose()
	for _, i := range added {
		if !i.swept || !causes[i.began] || !v.areUnproven(i.life, i.known) {
			delete(s.items, i.key)
		}
	}
}

// areUnproven says whether versions of an object can be read, and none shows that somebody has deployed it.
func (v *reverser) areUnproven(l *life, some ...*version) bool {
	return !slices.ContainsFunc(some, func(w *version) bool {
		if w == nil || w.withheld {
			return true
		}
		o, err := v.decode(l, w)
		return err != nil || l.nature(o) != nature.Unproven
	})
}

// hasSavedDisk says whether only the last version of a deleted object leads to its data: a volume was retained since,
// or a claim was bound since.
func (v *reverser) hasSavedDisk(i *item, then *version, last *unstructured.Unstructured) bool {
	if !i.is(claims) || then.withheld {
		return i.is(volumes) && isRetained(last)
	}
	old, err := v.decode(i.life, then)
	return err == nil && text(old, "spec", "volumeName") != text(last, "spec", "volumeName")
}

// wasInterrupted says whether an earlier run has created a deleted object, and has not finished it.
func (v *reverser) wasInterrupted(l *life) bool {
	if !slices.ContainsFunc(l.versions, func(w *version) bool { return w.deleted && w.revision > l.then }) {
		return false
	}
	now, err := v.decode(l, l.last())
	return err == nil && isUnfinished(now)
}
