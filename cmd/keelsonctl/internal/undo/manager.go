// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/cmd/keelsonctl/internal/undo/internal/fields"
	"keelson.io/keelson/cmd/keelsonctl/internal/writer"
)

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
			case manager == v.by:
				c.base = cmp.Or(c.base, all[k-1])
				u.Add(k-1, changed)
			default:
				// A write without a manager that sets a field has come through the scale, as an autoscaler's does.
				removed := fields.Set{}
				if manager == "" {
					removed = u.Shape.Removed(after, changed)
				}
				if len(removed) > 0 && v.unknown {
					c.base = cmp.Or(c.base, all[k-1])
					u.Add(k-1, removed)
					changed = changed.Where(func(p fields.Path) bool { return !removed.Touches(p) })
				} else if len(removed) > 0 {
					unknown = append(unknown, fmt.Sprintf("%s at revision %d", removed.Names(), w.revision))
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
