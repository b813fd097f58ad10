// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	kjson "k8s.io/apimachinery/pkg/util/json"

	"keelson.io/keelson/cmd/keelsonctl/internal/history"
	"keelson.io/keelson/cmd/keelsonctl/internal/undo/internal/fields"
	"keelson.io/keelson/cmd/keelsonctl/internal/writer"
	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/registry/object/manifest"
)

// reverser finds what revert changes.
type reverser struct {
	*revert
	*pool
	now finder
	// moment is that of --to or --since.
	moment versions.Moment
	// named are the objects that arguments name. wanted has those of --include, too.
	named, wanted []versions.Selection

	writers       map[string]time.Time // when each manager has last written
	unknownWrites int
	deletions     int // that --by does not undo
}

// change is what revert does to an object that exists.
type change struct {
	*life
	verdict
	planned result
	// target is the object after the change, and base the version whose field managers it gets back.
	target history.Spooled
	base   *version
}

// plan returns the changes of the objects that exist, and the deleted objects that come back.
func (v *reverser) plan(ctx context.Context) (changes []*change, deleted []*item, err error) {
	s := &search{pool: v.pool, apply: true, items: map[string]*item{}}
	for _, l := range slices.SortedFunc(maps.Values(v.lives), func(a, b *life) int { return cmp.Compare(a.key, b.key) }) {
		then := l.at(l.then)
		switch {
		case ctx.Err() != nil:
			return nil, nil, ctx.Err()
		case then == l.last() || then == nil && l.last().deleted:
		case l.last().deleted && v.by != "":
			v.deletions++
		case l.last().deleted || v.by == "" && then != nil && v.wasInterrupted(l):
			i := &item{life: l, deletion: deletion{end: l.last()}, began: l.then + 1, wanted: then}
			if !then.withheld {
				i.known = then
			}
			s.items[l.key] = i
		default:
			c := &change{life: l, planned: reverted}
			if err := v.reverse(ctx, c); err != nil {
				c.settle(failed, err.Error())
			}
			if c.result != "" || c.target.Size > 0 || c.planned == pruned {
				changes = append(changes, c)
			}
		}
	}
	if len(s.items) > 0 {
		chosen := maps.Clone(s.items)
		s.since = v.moment
		if err := s.addNeeded(ctx); err != nil {
			return nil, nil, err
		}
		for key, i := range s.items {
			if chosen[key] == nil {
				i.wanted, i.known = i.before(i.began)
			}
		}
	}
	return changes, (&judge{search: s, included: v.wanted, fallback: v.fallback != ""}).all(), nil
}

// wasInterrupted says whether an earlier run has created a deleted object, and has not finished it.
func (v *reverser) wasInterrupted(l *life) bool {
	if len(l.present()) == len(l.versions) {
		return false
	}
	now, err := v.decode(l, l.last())
	return err == nil && isUnfinished(now)
}

// reverse plans the change of an object.
func (v *reverser) reverse(ctx context.Context, c *change) error {
	now, err := v.decode(c.life, c.last())
	if err != nil && v.by != "" { // nothing says that the manager has written it
		c.settle(leftOut, err.Error())
		return nil
	} else if err != nil {
		return err
	}
	var target map[string]any
	switch then := c.at(c.then); {
	case v.by != "":
		target, err = v.undoWrites(c, now)
	case then == nil:
		c.planned = pruned
	case now.GetDeletionTimestamp() != nil && !then.marked && manifest.LeftOut(now) == "":
		return terminating(now.GetFinalizers()) // although no field may differ
	default:
		target, err = v.putBack(c, then, now)
	}
	if err != nil || target == nil && c.planned != pruned {
		return err
	}
	if reason := v.reasonToLeave(c, now); reason != "" {
		c.settle(leftOut, reason)
		return nil
	}
	if c.planned == pruned {
		return nil
	}
	o := (&unstructured.Unstructured{Object: target}).DeepCopy()
	if err := v.checkOwners(ctx, c, now, o); err != nil {
		return err
	}
	if len(fields.MergePatch(now.Object, o.Object)) == 0 {
		return nil
	}
	data, err := json.Marshal(o.Object)
	if err == nil {
		c.target, err = v.spool.Put(data)
	}
	return err
}

// reasonToLeave says why an object that differs is not changed.
func (v *reverser) reasonToLeave(c *change, now *unstructured.Unstructured) string {
	wanted := includes(v.wanted, c.object)
	switch kept := metav1.GetControllerOfNoCopy(now) != nil || manifest.LeftOut(now) == manifest.Controlled; {
	case now.GetDeletionTimestamp() != nil:
		return terminating(now.GetFinalizers()).Error()
	case kept && !wanted && (v.by == "" || c.planned == pruned):
		return "its controller keeps it"
	case c.planned == pruned && !v.prune:
		return "it was created since: --prune deletes it"
	case c.planned == pruned && !wanted && c.is(claims, volumes, namespaces, definitions, "nodes"):
		return "it was created since, but data or other objects would go with it: --prune deletes it only with --include"
	}
	return ""
}

// authored returns the fields of an object that a revert may change. The others belong to this life of the object: an
// old binding of a volume would release it, which may delete its disk. like has the UIDs of the owners.
func authored(o, like *unstructured.Unstructured) map[string]any {
	refs := o.GetOwnerReferences()
	for k, ref := range refs {
		for _, is := range like.GetOwnerReferences() {
			if sameOwner(ref, is) {
				refs[k].UID = is.UID
			}
		}
	}
	a := o.DeepCopy()
	manifest.Renew(a)
	a.SetOwnerReferences(refs)
	delete(a.Object, "apiVersion")
	switch spec, _ := a.Object["spec"].(map[string]any); {
	case o.GroupVersionKind() == volumeKind:
		delete(spec, "claimRef")
	case o.GroupVersionKind() == claimKind:
		delete(spec, "volumeName")
	case o.GetAPIVersion() == "v1" && o.GetKind() == "Service":
		dropAddresses(o, a)
	}
	return a.Object
}

// version returns the object of a version, if it can be compared with the one of today.
func (v *reverser) version(c *change, of *version, now *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	if of.withheld {
		return nil, fmt.Errorf("revision %d: %s", of.revision, lost(v.fallback != ""))
	}
	o, err := v.decode(c.life, of)
	if err == nil && o.GetAPIVersion() != now.GetAPIVersion() {
		err = fmt.Errorf("it was stored as %s and is stored as %s, whose fields may differ: compare the two with \"keelsonctl diff\"",
			o.GetAPIVersion(), now.GetAPIVersion())
	}
	return o, err
}

// putBack returns an object with all fields as they were, or nil if they are.
func (v *reverser) putBack(c *change, then *version, now *unstructured.Unstructured) (map[string]any, error) {
	old, err := v.version(c, then, now)
	if err != nil {
		return nil, err
	}
	shape, entries, was := &fields.Shape{}, fields.Entries(now), authored(old, now)
	shape.Learn(entries)
	shape.Learn(fields.Entries(old))
	changed := shape.Changed(was, authored(now, now)).WithoutStatus(entries)
	if len(changed) == 0 {
		return nil, nil
	}
	c.base = then
	c.note(origin(then, then))
	return shape.Restore(now.Object, was, changed), nil
}

// undoWrites returns an object without the writes of the manager, or nil if it has none of them.
func (v *reverser) undoWrites(c *change, now *unstructured.Unstructured) (map[string]any, error) {
	all := c.present()
	if slices.ContainsFunc(all, func(w *version) bool { return w.withheld }) {
		c.settle(leftOut, "the history has only the times of its writes: \"revert --to\" with --fallback puts it back")
		return nil, nil
	}
	u := fields.Undo{Shape: &fields.Shape{}, Force: v.force, Load: func(k int) (map[string]any, error) {
		o, err := v.version(c, all[k], now)
		if err != nil {
			return nil, err
		}
		return authored(o, now), nil
	}}
	var unknown []string
	var before map[string]any
	var managers []fields.Entry
	for k, w := range all {
		o, err := v.version(c, w, now)
		if err != nil {
			return nil, err
		}
		after, entries := authored(o, now), fields.Entries(o)
		u.Shape.Learn(entries)
		changed := u.Shape.Changed(before, after)
		if manager := u.Shape.Writer(managers, entries, after, changed); w.revision > c.then && len(changed) > 0 {
			switch v.count(manager, w); {
			case k == 0 && manager == v.by && c.at(c.then) != nil:
				c.settle(leftOut, "it has replaced an older object: \"revert --to\" puts that back")
				return nil, nil
			case k == 0 && manager == v.by:
				c.planned = pruned
				return nil, nil
			case k == 0:
			case manager == v.by || manager == "" && v.unknown:
				c.base = cmp.Or(c.base, all[k-1])
				u.Add(k-1, changed)
			default:
				if manager == "" {
					unknown = append(unknown, fmt.Sprintf("%s at revision %d", changed.Names(), w.revision))
				}
				if err := u.Keep(cmp.Or(manager, writer.Unknown), after, changed); err != nil {
					return nil, err
				}
			}
		}
		before, managers = after, entries
	}
	return v.outcome(c, &u, now, unknown)
}

func (v *reverser) count(manager string, w *version) {
	if manager == "" {
		v.unknownWrites++
	} else if last, known := v.writers[manager]; !known || w.seconds > last.Unix() {
		v.writers[manager] = time.Unix(w.seconds, 0)
	}
}

// outcome returns the object without the writes, and notes the fields that stay.
func (v *reverser) outcome(c *change, u *fields.Undo, now *unstructured.Unstructured, unknown []string) (map[string]any, error) {
	before := authored(now, now)
	after, conflicts, err := u.Result(before)
	if err != nil {
		return nil, err
	}
	for _, manager := range slices.Sorted(maps.Keys(conflicts)) {
		c.note(fmt.Sprintf("conflict: %s has changed %s later: --force puts it back", manager, conflicts[manager].Names()))
	}
	if len(unknown) > 0 {
		c.note(fmt.Sprintf("no manager is known for %s: --include-unknown undoes that", strings.Join(unknown[:min(len(unknown), 3)], ", ")))
	}
	changed := u.Shape.Changed(after, before)
	if len(changed) > 0 {
		return u.Shape.Restore(now.Object, after, changed), nil
	}
	if c.reason != "" {
		c.result = leftOut
	}
	return nil, nil
}

// checkOwners keeps only those of the references that come back whose owners exist.
func (v *reverser) checkOwners(ctx context.Context, c *change, now, target *unstructured.Unstructured) error {
	var kept, back []metav1.OwnerReference
	for _, ref := range target.GetOwnerReferences() {
		if slices.ContainsFunc(now.GetOwnerReferences(), func(is metav1.OwnerReference) bool { return is.UID == ref.UID }) {
			kept = append(kept, ref)
		} else {
			back = append(back, ref)
		}
	}
	if len(back) == 0 {
		return nil
	}
	back, err := livingOwners(ctx, v.now, c.object.Namespace, back, &c.verdict)
	target.SetOwnerReferences(append(kept, back...))
	return err
}

// sides returns an object before and after its change. The second is nil if it is pruned.
func (v *reverser) sides(c *change) (both [2]*unstructured.Unstructured, err error) {
	if both[0], err = v.decode(c.life, c.last()); err != nil || c.planned == pruned {
		return both, err
	}
	data, err := v.spool.Get(c.target)
	if both[1] = new(unstructured.Unstructured); err == nil {
		err = kjson.Unmarshal(data, &both[1].Object)
	}
	return both, err
}
