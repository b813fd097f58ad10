// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/cmd/keelsonctl/internal/undo/internal/fields"
)

// After all writes, each object is read from the cluster and compared with what was wanted. The answer to the write
// tells what kube-apiserver has changed, and the field managers tell who has written later.

// differences returns the fields in which an object of the cluster is not as wanted. Owners have their own notes.
func (a *applier) differences(wanted, live *unstructured.Unstructured) fields.Set {
	shape := &fields.Shape{}
	shape.Learn(fields.Entries(wanted))
	shape.Learn(fields.Entries(live))
	var both [2]map[string]any
	for k, o := range []*unstructured.Unstructured{wanted, live} {
		both[k] = authored(o, live)
		unstructured.RemoveNestedField(both[k], "metadata", "ownerReferences")
		normalize(both[k])
	}
	differ := shape.Changed(both[0], both[1])
	if a.newer { // its defaults for unknown fields are no difference
		added := shape.Removed(both[0], differ)
		return differ.Where(func(p fields.Path) bool { return !added.Touches(p) })
	}
	return differ
}

// normalize removes what the store and the releases of Kubernetes print differently: fields without content, and the
// type of whole numbers. It returns nil for a value without content.
func normalize(value any) any {
	switch v := value.(type) {
	case int64:
		return json.Number(strconv.FormatInt(v, 10))
	case float64:
		return json.Number(strconv.FormatFloat(v, 'f', -1, 64))
	case map[string]any:
		for name, field := range v {
			v[name] = normalize(field)
		}
		maps.DeleteFunc(v, func(_ string, field any) bool { return field == nil })
		if len(v) == 0 {
			return nil
		}
	case []any:
		for k, element := range v {
			v[k] = normalize(element)
		}
		if len(v) == 0 {
			return nil
		}
	}
	return value
}

// noteAnswer compares the answer to a write with what was wanted. A dry run has nothing else to compare.
func (a *applier) noteAnswer(v *verdict, wanted, answer *unstructured.Unstructured) {
	v.altered = a.differences(wanted, answer)
	if a.DryRun() && len(v.altered) > 0 {
		v.note("kube-apiserver would store something else for " + v.altered.Names())
	}
}

// mismatch returns the error for the fields of an object that are not as wanted, or nil.
func (v *verdict) mismatch(differ fields.Set, live *unstructured.Unstructured) error {
	if len(differ) == 0 {
		return nil
	}
	v.fields = differ.All()
	var causes []string
	if stored := differ.Where(v.altered.Touches); len(stored) > 0 {
		causes = append(causes, "kube-apiserver has stored something else for "+stored.Names())
	}
	if later := differ.Where(func(p fields.Path) bool { return !v.altered.Touches(p) }); len(later) > 0 {
		causes = append(causes, fmt.Sprintf("%s has changed %s since", writerOf(live, later), later.Names()))
	}
	return errors.New("it is not as it was: " + strings.Join(causes, ", and "))
}

// writerOf names the manager of some fields.
func writerOf(live *unstructured.Unstructured, some fields.Set) string {
	for p := range some.Paths() {
		if owners := fields.Owners(fields.Entries(live), p); len(owners) == 1 {
			return owners[0].Manager
		}
	}
	return "somebody"
}

// readBack checks an object that was created, or whose name was taken. Controllers may have added to it.
func (c *creator) readBack(ctx context.Context, i *item) error {
	old, err := c.decode(i.life, i.known)
	if err != nil {
		return err
	}
	live, err := c.Find(ctx, old.GroupVersionKind(), i.object.Namespace, i.object.Name)
	if err != nil {
		return fmt.Errorf("read it back: %w", err)
	}
	if live == nil || live.GetDeletionTimestamp() != nil {
		return errors.New("it was deleted again")
	}
	was, is := fields.Entries(old), fields.Entries(live)
	differ := c.differences(old, live).Where(func(p fields.Path) bool {
		// An operator makes a new password if it misses the old one.
		data := i.is(secrets, "configmaps") && (p[0] == "f:data" || p[0] == "f:binaryData")
		declared := slices.ContainsFunc(fields.Owners(was, p), isPersons) && !followsWorld(live, is, p)
		return i.altered.Touches(p) || data && i.result == existed || declared
	})
	if i.result == created {
		return i.mismatch(differ, live)
	}
	if len(differ) > 0 {
		i.note(fmt.Sprintf("with other data than the deleted one, in %s: \"keelsonctl revert --to rev:%d\" with its name puts them back",
			differ.Names(), i.wanted.revision))
		// A snapshot has objects that were never deleted, and have changed since.
		i.fields, i.unmet = differ.All(), !i.end.assumed
	}
	return nil
}

// readBack checks an object that was patched or pruned.
func (v *reverser) readBack(ctx context.Context, cluster *applier, c *change) error {
	both, err := v.sides(c)
	if err != nil {
		return err
	}
	live, err := cluster.Find(ctx, both[0].GroupVersionKind(), c.object.Namespace, c.object.Name)
	switch {
	case err != nil:
		return fmt.Errorf("read it back: %w", err)
	case c.result == pruned && live == nil:
		return nil
	case c.result == pruned && live.GetUID() != both[0].GetUID():
		return errors.New("somebody has created it again")
	case c.result == pruned:
		c.note("its deletion has not ended yet")
		return nil
	case live == nil:
		return errors.New("it was deleted meanwhile")
	}
	changed, entries := cluster.differences(both[1], both[0]), fields.Entries(live)
	differ := cluster.differences(both[1], live).Where(func(p fields.Path) bool {
		return c.altered.Touches(p) || changed.Touches(p) && !followsWorld(live, entries, p)
	})
	return c.mismatch(differ, live)
}
