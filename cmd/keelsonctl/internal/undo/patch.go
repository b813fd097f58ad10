// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"context"
	"errors"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/util/retry"

	"keelson.io/keelson/cmd/keelsonctl/internal/undo/internal/fields"
	"keelson.io/keelson/cmd/keelsonctl/internal/undo/internal/kube"
)

// reverter is the field manager of the fields that revert has put back, unless another one had applied them.
const reverter = "keelsonctl-revert"

// applyAll creates, patches and prunes, in this order: an object that is put back may need a deleted one, and no longer
// needs a new one.
func (v *reverser) applyAll(ctx context.Context, cluster *applier, changes []*change, deleted []*item) error {
	tasks := map[result][]task{}
	for _, c := range changes {
		if c.result == "" {
			tasks[c.planned] = append(tasks[c.planned], task{&c.verdict, func(ctx context.Context) error { return v.applyOne(ctx, cluster, c) }})
		}
	}
	cluster.begin("revert", countOpen(deleted)+len(tasks[reverted])+len(tasks[pruned]))
	(&creator{pool: v.pool, applier: cluster}).createAll(ctx, deleted)
	cluster.finish(ctx, tasks[reverted])
	cluster.finish(ctx, tasks[pruned])
	cluster.end()
	var rows []row
	for _, i := range deleted {
		rows = append(rows, rowOf(i.life, i.verdict))
	}
	for _, c := range changes {
		rows = append(rows, rowOf(c.life, c.verdict))
	}
	columns := []result{reverted, created, pruned, leftOut, failed}
	if slices.ContainsFunc(rows, func(r row) bool { return r.Result == existed }) {
		columns = slices.Insert(columns, 2, existed)
	}
	return report(ctx, v.pool.Env, rows, columns...)
}

func (v *reverser) applyOne(ctx context.Context, cluster *applier, c *change) error {
	both, err := v.sides(c)
	if err != nil {
		return err
	}
	r, err := cluster.Resource(ctx, both[0].GroupVersionKind())
	if err != nil {
		return err
	}
	if c.planned == pruned {
		if err = cluster.Delete(ctx, r, both[0]); apierrors.IsConflict(err) {
			return errors.New("another object has taken its name")
		} else if err == nil || apierrors.IsNotFound(err) {
			c.result, err = pruned, nil
		}
		return err
	}
	shape := &fields.Shape{}
	shape.Learn(fields.Entries(both[0]))
	changed := shape.Changed(both[0].Object, both[1].Object)
	var live *unstructured.Unstructured
	if !cluster.newer { // a patch replaces whole lists, and would remove the unknown fields in them
		live, err = cluster.Patch(ctx, r, both[0], fields.MergePatch(both[0].Object, both[1].Object), reverter)
	}
	if cluster.newer || apierrors.IsConflict(err) {
		live, err = rebase(ctx, cluster, r, shape, both)
	}
	if err != nil {
		return err
	}
	if stay := overlap(shape.Changed(both[1].Object, live.Object), changed); len(stay) > 0 && r.GroupVersion() == both[0].GroupVersionKind().GroupVersion() {
		c.note("a default or a webhook has set " + stay.Names() + " to something else")
	}
	if err := v.giveBack(ctx, cluster, r, c, live); err != nil {
		return err
	}
	c.result = reverted
	return nil
}

// rebase patches an object that was written after the store was read, as by a controller that reports its status. A
// write to one of the fields that go back is not overwritten.
func rebase(ctx context.Context, cluster *applier, r kube.Resource, shape *fields.Shape, both [2]*unstructured.Unstructured) (*unstructured.Unstructured, error) {
	live, err := cluster.Get(ctx, r, both[0].GetNamespace(), both[0].GetName())
	if err != nil {
		return nil, err
	} else if live == nil || live.GetUID() != both[0].GetUID() {
		return nil, errors.New("it was deleted meanwhile")
	}
	open := overlap(shape.Changed(both[1].Object, live.Object), shape.Changed(both[0].Object, both[1].Object))
	if written := overlap(shape.Changed(both[0].Object, live.Object), open); len(written) > 0 {
		return nil, fmt.Errorf("somebody has changed %s meanwhile", written.Names())
	}
	return cluster.Patch(ctx, r, live, fields.MergePatch(live.Object, shape.Restore(live.Object, both[1].Object, open)), reverter)
}

// overlap returns those of some fields that a change touches.
func overlap(change, some fields.Set) fields.Set {
	both := fields.Set{}
	for path := range some.Paths() {
		if change.Touches(path) {
			both.Add(path)
		}
	}
	return both
}

// giveBack gives the fields back to the managers that had applied them, such as Helm.
func (v *reverser) giveBack(ctx context.Context, cluster *applier, r kube.Resource, c *change, live *unstructured.Unstructured) error {
	old, err := v.decode(c.life, c.base)
	if err != nil || cluster.DryRun() {
		return err
	}
	return retry.RetryOnConflict(conflicts, func() (err error) {
		if live == nil {
			if live, err = cluster.Get(ctx, r, c.object.Namespace, c.object.Name); live == nil {
				return err
			}
		}
		entries, moved, err := fields.GiveBack(live.GetManagedFields(), old.GetManagedFields(), reverter)
		if moved && err == nil {
			live, err = cluster.Patch(ctx, r, live, metadata("managedFields", entries), reverter)
		}
		return err
	})
}
