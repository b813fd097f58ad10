// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/util/retry"

	"keelson.io/keelson/cmd/keelsonctl/internal/kube"
	"keelson.io/keelson/cmd/keelsonctl/internal/undo/internal/fields"
)

// reverter is the field manager of the fields that revert has put back, unless another one had applied them.
const reverter = "keelsonctl-revert"

// comesEarly says whether a change decides how kube-apiserver treats the other objects.
func (c *change) comesEarly() bool {
	limits := c.is("limitranges", "resourcequotas")
	if c.planned == pruned {
		return limits || c.object.Group == "admissionregistration.k8s.io"
	}
	return limits || c.is(definitions, namespaces) // an old webhook may need a deleted server
}

// applyAll makes the early changes. Then it creates, patches and prunes, in this order: an object that is put back may
// need a deleted one, and no longer needs a new one. At last it reads all back.
func (v *reverser) applyAll(ctx context.Context, cluster *applier, changes []*change, deleted []*item) error {
	var early, webhooks, patches, prunes []task
	for _, c := range changes {
		t := task{&c.verdict, func(ctx context.Context) error { return v.applyOne(ctx, cluster, c) }}
		switch {
		case c.result != "":
		case c.comesEarly():
			early = append(early, t)
		case c.planned == pruned:
			prunes = append(prunes, t)
		case c.object.Group == "admissionregistration.k8s.io":
			webhooks = append(webhooks, t)
		default:
			patches = append(patches, t)
		}
	}
	cluster.begin("revert", countOpen(deleted)+len(early)+len(webhooks)+len(patches)+len(prunes))
	cluster.finish(ctx, early)
	cluster.redefined = map[string]bool{}
	for _, c := range changes {
		if c.is(definitions) && c.result == reverted && !cluster.DryRun() {
			_, group, _ := strings.Cut(c.object.Name, ".")
			cluster.Forget(group)
			cluster.redefined[c.object.Name] = true
		}
	}
	creator := &creator{pool: v.pool, applier: cluster}
	creator.createAll(ctx, deleted)
	cluster.finish(ctx, webhooks)
	cluster.finish(ctx, patches)
	cluster.finish(ctx, prunes)
	checks := creator.checks(deleted)
	for _, c := range changes {
		if (c.result == reverted || c.result == pruned) && !cluster.DryRun() {
			checks = append(checks, task{&c.verdict, func(ctx context.Context) error { return v.readBack(ctx, cluster, c) }})
		}
	}
	cluster.finish(ctx, checks)
	cluster.end()
	return v.report(ctx, changes, deleted)
}

func (v *reverser) report(ctx context.Context, changes []*change, deleted []*item) error {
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
	r, err := cluster.resourceOf(ctx, c.life, both[0])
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
	var live *unstructured.Unstructured
	if !cluster.newer { // a patch replaces whole lists, and would remove the unknown fields in them
		live, err = v.send(ctx, cluster, r, c, both)
	}
	if cluster.newer || apierrors.IsConflict(err) {
		if both, err = rebase(ctx, cluster, r, shape, both); err == nil {
			live, err = v.send(ctx, cluster, r, c, both)
		}
	}
	if err != nil {
		return awaitSchema(r, err)
	}
	if err := v.giveBack(ctx, cluster, r, c, live); err != nil {
		return err
	}
	c.result = reverted
	return nil
}

// send patches the first of two objects to be the second.
func (v *reverser) send(ctx context.Context, cluster *applier, r kube.Resource, c *change, both [2]*unstructured.Unstructured) (*unstructured.Unstructured, error) {
	old, err := v.decode(c.life, c.base)
	if err != nil {
		return nil, err
	}
	target := both[1].DeepCopy().Object
	live, err := cluster.Patch(ctx, r, both[0], fields.MergePatch(both[0].Object, target), reverter)
	for c.is("services") && giveUpAddress(old, target, err) {
		c.note(newAddresses)
		live, err = cluster.Patch(ctx, r, both[0], fields.MergePatch(both[0].Object, target), reverter)
	}
	if err == nil {
		cluster.noteAnswer(&c.verdict, both[1], live)
	}
	return live, err
}

// rebase returns both sides of the change of an object that was written after the store was read, as by a controller
// that reports its status. A write to one of the fields that go back is not overwritten.
func rebase(ctx context.Context, cluster *applier, r kube.Resource, shape *fields.Shape, both [2]*unstructured.Unstructured) ([2]*unstructured.Unstructured, error) {
	live, err := cluster.Get(ctx, r, both[0].GetNamespace(), both[0].GetName())
	if err != nil {
		return both, err
	} else if live == nil || live.GetUID() != both[0].GetUID() {
		return both, errors.New("it was deleted meanwhile")
	}
	open := shape.Changed(both[0].Object, both[1].Object).Where(shape.Changed(both[1].Object, live.Object).Touches)
	if written := open.Where(shape.Changed(both[0].Object, live.Object).Touches); len(written) > 0 {
		return both, fmt.Errorf("somebody has changed %s meanwhile", written.Names())
	}
	return [2]*unstructured.Unstructured{live, {Object: shape.Restore(live.Object, both[1].Object, open)}}, nil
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
