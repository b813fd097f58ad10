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
	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/internal/nature"
	"keelson.io/keelson/registry/object/manifest"
)

// reverser finds what revert changes.
type reverser struct {
	*revert
	*pool
	now *stored
	wishes
	// moment is that of --to or --since.
	moment versions.Moment
	// named are the objects that arguments name.
	named []versions.Selection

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
	var passed []*life // created and deleted since
	for _, l := range slices.SortedFunc(maps.Values(v.lives), func(a, b *life) int { return cmp.Compare(a.key, b.key) }) {
		then := l.at(l.then)
		switch {
		case ctx.Err() != nil:
			return nil, nil, ctx.Err()
		case then == l.last():
		case then == nil && l.last().deleted:
			passed = append(passed, l)
		case l.last().deleted && v.by != "":
			v.deletions++
		case l.last().deleted || v.by == "" && then != nil && v.wasInterrupted(l):
			s.items[l.key] = deletedSince(l, then)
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
	if err := v.chooseVersions(ctx, s, passed); err != nil {
		return nil, nil, err
	}
	// A namespace that is still being deleted may be in both lists.
	changes = slices.DeleteFunc(changes, func(c *change) bool { return s.items[c.key] != nil })
	deleted = (&judge{search: s, wishes: &v.wishes, fallback: v.fallback != ""}).all()
	return changes, deleted, v.guard(ctx, changes, deleted)
}

// reverse plans the change of an object.
func (v *reverser) reverse(ctx context.Context, c *change) error {
	now, err := v.decode(c.life, c.last())
	why := v.reasonToSpare(c, now)
	var target map[string]any
	if err == nil {
		target, err = v.aim(c, now)
	}
	switch {
	case err == nil && target == nil && c.planned != pruned && c.result == "":
		return nil
	case why != "":
		c.spare(why)
		return nil
	case now == nil && v.by != "": // nothing says that the manager has written it
		c.settle(leftOut, err.Error())
		return nil
	case err != nil || c.result != "":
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

// aim returns what an object should be, or nil if it is so, is to be pruned, or was settled.
func (v *reverser) aim(c *change, now *unstructured.Unstructured) (map[string]any, error) {
	switch then := c.at(c.then); {
	case v.by != "":
		return v.undoWrites(c, now)
	case then == nil:
		c.planned = pruned
		return nil, nil
	case now.GetDeletionTimestamp() != nil && !then.marked && manifest.LeftOut(now) == "":
		return nil, terminating(now) // although no field may differ
	default:
		return v.putBack(c, then, now)
	}
}

// reasonToSpare says why an object is changed only on request. now is nil if it can't be read. A bad write may have
// removed the marks of a deployment, so those of the moment count, too.
func (v *reverser) reasonToSpare(c *change, now *unstructured.Unstructured) spared {
	if now == nil {
		return v.spares(c.life, nature.OfResource(c.object.Group, c.object.Resource))
	}
	n := c.nature(now)
	if then := c.at(c.then); n == nature.Unproven && then != nil && !then.withheld {
		if old, err := v.decode(c.life, then); err == nil && c.nature(old) == nature.Declared {
			return ""
		}
	}
	return v.spares(c.life, n)
}

// reasonToLeave says why an object that differs is not changed.
func (v *reverser) reasonToLeave(c *change, now *unstructured.Unstructured) string {
	wanted := includes(v.wanted, c.object)
	kept := c.nature(now) == nature.Derived || metav1.GetControllerOfNoCopy(now) != nil || manifest.LeftOut(now) == manifest.Controlled
	hasData := c.is(claims, volumes) || strings.HasSuffix(c.object.Group, "snapshot.storage.k8s.io") && !strings.HasSuffix(c.object.Resource, "classes")
	switch {
	case kept && !wanted && (v.by == "" || c.planned == pruned):
		return "its controller keeps it"
	case now.GetDeletionTimestamp() != nil:
		return terminating(now).Error()
	case c.planned == pruned && !v.prune:
		return "it was created since: --prune deletes it"
	case c.planned == pruned && hasData && !v.names(c.object):
		return "it was created since, but its data would go with it: --prune deletes it only with --include " + c.name()
	case c.planned == pruned && !wanted && c.is(namespaces, definitions, "nodes"):
		return "it was created since, but other objects would go with it: --prune deletes it only with --include"
	case c.planned == pruned || wanted || v.by != "":
	case manifest.LeftOut(now) == manifest.Finished:
		return "it has ended"
	case isRenewed(c.life, now):
		return "a program renews this certificate"
	}
	return ""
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
	all := shape.Changed(was, authored(now, now))
	changed := all.Where(func(p fields.Path) bool { return !followsWorld(now, entries, p) && !isFixedAddress(old, now, p) })
	scaled := all.Touches(replicas) && !changed.Touches(replicas)
	if scaled {
		count, _, _ := unstructured.NestedInt64(was, "spec", "replicas")
		c.note(fmt.Sprintf("an autoscaler seems to set its replicas, so they stay: they were %d", count))
	}
	if len(changed) == 0 {
		if scaled {
			c.result = leftOut
		}
		return nil, nil
	}
	c.base = then
	c.note(origin(then, then))
	return shape.Restore(now.Object, was, changed), nil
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
