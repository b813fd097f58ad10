// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// This file stands in for Flux's kustomize-controller and its source. Each second, it applies the fetched commit for
// each Kustomization of a site that is not suspended, and prunes what the commit no longer has.

const (
	kustomizeGroup   = "kustomize.toolkit.fluxcd.io"
	kustomizations   = "kustomizations." + kustomizeGroup
	kustomizeManager = "kustomize-controller"
	// reconcileMark with the value "disabled" keeps a parent from writing to its child.
	reconcileMark = kustomizeGroup + "/reconcile"
)

// tree is the content of a commit: the objects below each path.
type tree map[string]dump

type commit struct {
	revision string
	tree     tree
}

type kustomizeController struct {
	site *site
	// namespace has the Kustomizations, as flux-system would.
	namespace string

	commits int
	pushed  *commit
	fetched atomic.Pointer[commit]
	passes  atomic.Int64
	// holdsRun makes the next run wait for its suspension, before it applies anything. isHolding says that one does.
	holdsRun, isHolding atomic.Bool
}

// push adds a commit, which the controller knows only after a fetch.
func (c *kustomizeController) push(content tree) {
	c.commits++
	c.pushed = &commit{revision: fmt.Sprintf("main@sha1:%s", strings.Repeat(fmt.Sprint(c.commits), 40)), tree: content}
}

func (c *kustomizeController) fetch() { c.fetched.Store(c.pushed) }

// awaitPasses returns when at least n-1 whole passes have run.
func (c *kustomizeController) awaitPasses(n int64) {
	goal := c.passes.Load() + n
	awaitWithin(c.site.t, settleTimeout, "the deployer", func() error {
		if c.passes.Load() < goal {
			return errors.New("it is still in a run")
		}
		return nil
	})
}

func (c *kustomizeController) pass(ctx context.Context) error {
	defer c.passes.Add(1)
	all, err := c.site.list(ctx, kustomizations, c.namespace, metav1.ListOptions{})
	for _, k := range all {
		err = errors.Join(err, c.reconcile(ctx, k))
	}
	return err
}

func (c *kustomizeController) writer() *writer { return c.site.as(kustomizeManager) }

func (c *kustomizeController) reconcile(ctx context.Context, k object) error {
	isSuspended := field[bool](k, "spec.suspend")
	switch {
	case k.GetDeletionTimestamp() != nil:
		if !isSuspended {
			if err := c.prune(ctx, k, nil); err != nil {
				return err
			}
		}
		return c.writer().tryPatch(ctx, keyOf(k), parse("{metadata: {finalizers: null}}"))
	case len(k.GetFinalizers()) == 0:
		return c.writer().tryPatch(ctx, keyOf(k), parse("{metadata: {finalizers: [%s]}}", fluxFinalizer))
	case isSuspended:
		return nil
	}
	return c.run(ctx, k)
}

// run goes on to its end, even if the Kustomization is suspended meanwhile.
func (c *kustomizeController) run(ctx context.Context, k object) error {
	source := c.fetched.Load()
	began := parse(`{status: {lastAttemptedRevision: %q, conditions: [%s, %s]}}`, source.revision,
		condition(k, "Reconciling", "True", "Progressing"), condition(k, "Ready", "Unknown", "Progressing"))
	began.SetResourceVersion(k.GetResourceVersion()) // or a run could begin unseen, just after a suspension
	if err := c.writer().tryPatch(ctx, keyOf(k), began, "status"); err != nil {
		return err
	}
	if c.holdsRun.Swap(false) {
		c.holdUntilSuspended(c.site.t.Context(), keyOf(k))
	}

	objects := source.tree[field[string](k, "spec.path")]
	var inventory []string
	var err error
	for _, at := range slices.SortedFunc(maps.Keys(objects), compareKeys) {
		err = errors.Join(err, c.apply(ctx, k, objects[at]))
		inventory = append(inventory, fmt.Sprintf("{id: %s, v: v1}", inventoryID(objects[at])))
	}
	if err = errors.Join(err, c.prune(ctx, k, objects)); err != nil {
		return err
	}

	ended := parse(`{status: {lastAppliedRevision: %q, observedGeneration: %d, inventory: {entries: [%s]}, conditions: [%s]}}`,
		source.revision, k.GetGeneration(), strings.Join(inventory, ", "), condition(k, "Ready", "True", "ReconciliationSucceeded"))
	return c.writer().tryPatch(ctx, keyOf(k), ended, "status")
}

func condition(k object, kind, status, reason string) string {
	return fmt.Sprintf("{type: %s, status: %q, reason: %s, observedGeneration: %d}", kind, status, reason, k.GetGeneration())
}

// holdUntilSuspended lasts so much longer than the suspension that an undo which does not wait is overwritten.
func (c *kustomizeController) holdUntilSuspended(ctx context.Context, k key) {
	c.isHolding.Store(true)
	for ctx.Err() == nil {
		live, _ := c.writer().resource(k).Get(ctx, k.name, metav1.GetOptions{}) // an error means another look
		if field[bool](live, "spec.suspend") {
			break
		}
		pause(ctx, pollEvery)
	}
	pause(ctx, 3*time.Second)
}

func (c *kustomizeController) apply(ctx context.Context, k, o object) error {
	at := keyOf(o)
	if at.resource == kustomizations {
		child, err := c.writer().resource(at).Get(ctx, at.name, metav1.GetOptions{})
		switch {
		case err != nil:
			err = unlessMissing(err)
		case child.GetAnnotations()[reconcileMark] == "disabled":
			return nil
		case isSuspendedByKubectl(child): // Flux removes the fields of kubectl
			err = c.writer().tryPatch(ctx, at, parse("{spec: {suspend: null}}"))
		}
		if err != nil {
			return err
		}
	}
	o = o.DeepCopy()
	merge(o.Object, parse("{metadata: {labels: {%s/name: %s, %[1]s/namespace: %[3]s}}}", kustomizeGroup, k.GetName(), k.GetNamespace()).Object)
	_, err := c.writer().resource(at).Apply(ctx, at.name, o, metav1.ApplyOptions{FieldManager: kustomizeManager, Force: true})
	return err
}

func isSuspendedByKubectl(k object) bool {
	return field[bool](k, "spec.suspend") && slices.ContainsFunc(k.GetManagedFields(), func(e metav1.ManagedFieldsEntry) bool {
		return strings.HasPrefix(e.Manager, "kubectl") && strings.Contains(e.FieldsV1.String(), `"f:suspend"`)
	})
}

// prune deletes the objects of the inventory that are not wanted.
func (c *kustomizeController) prune(ctx context.Context, k object, wanted dump) (err error) {
	for _, entry := range field[[]any](k, "status.inventory.entries") {
		if at := keyInInventory(field[string](item(entry), "id")); wanted[at] == nil {
			err = errors.Join(err, c.writer().tryDelete(ctx, at))
		}
	}
	return err
}

func inventoryID(o object) string {
	return strings.Join([]string{o.GetNamespace(), o.GetName(), o.GroupVersionKind().Group, o.GetKind()}, "_")
}

func keyInInventory(id string) key {
	parts := strings.Split(id, "_")
	return keyOf(manifest(parts[2]+"/v1", parts[3], key{namespace: parts[0], name: parts[1]}, ""))
}
