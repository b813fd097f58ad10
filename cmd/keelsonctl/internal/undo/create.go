// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/util/retry"

	"keelson.io/keelson/cmd/keelsonctl/internal/kube"
	"keelson.io/keelson/cmd/keelsonctl/internal/undo/internal/fields"
	"keelson.io/keelson/registry/object/manifest"
)

// undeleter is the field manager of an object from its creation until it has its old managers again.
const undeleter = "keelsonctl-undelete"

// creator creates deleted objects through kube-apiserver.
type creator struct {
	*pool
	*applier
	// coming are the namespaces, definitions and volumes that should come back, by name.
	coming map[string]bool
	// missed are the objects that have failed. It is nil until every object has had its last try.
	missed map[*item]bool
}

// createAll creates the objects, which are in their order.
func (c *creator) createAll(ctx context.Context, all []*item) {
	c.coming = map[string]bool{}
	for _, i := range all {
		if i.result == "" && i.is(namespaces, definitions, volumes) || i.result == failed && i.is(volumes) {
			c.coming[i.name()] = true
		}
	}
	var later []task
	for rest := all; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].stage == rest[0].stage {
			n++
		}
		later, rest = append(later, c.try(ctx, c.tasks(rest[:n], ""))...), rest[n:]
	}
	c.finish(ctx, later) // the server of a webhook may be among the last objects
	c.missed = map[*item]bool{}
	for _, i := range all {
		if i.result == failed {
			c.missed[i] = true
		}
	}
	c.finish(ctx, c.tasks(all, unfinished)) // adds the references to later owners
}

// checks returns the work of reading the objects back.
func (c *creator) checks(all []*item) (tasks []task) {
	for _, i := range all {
		if (i.result == created || i.result == existed) && i.known != nil && !c.DryRun() {
			tasks = append(tasks, task{&i.verdict, func(ctx context.Context) error { return c.readBack(ctx, i) }})
		}
	}
	return tasks
}

// tasks returns the work on those of some objects that have a result.
func (c *creator) tasks(some []*item, with result) (all []task) {
	for _, i := range some {
		if i.result == with {
			all = append(all, task{&i.verdict, func(ctx context.Context) error { return c.create(ctx, i) }})
		}
	}
	return all
}

// create does what is still to do for an object. It may be called again after an error.
func (c *creator) create(ctx context.Context, i *item) error {
	old, err := c.decode(i.life, i.known)
	if err != nil {
		return err
	}
	r, err := c.resourceFor(ctx, i, old)
	var live *unstructured.Unstructured
	if err == nil {
		live, err = c.createOrGet(ctx, i, r, old)
	}
	switch {
	case c.DryRun() && errors.Is(err, kube.ErrNotServed) && c.coming[definitions+"/"+i.resource()],
		c.DryRun() && apierrors.IsNotFound(err) && c.coming[namespaces+"/"+i.object.Namespace]:
		i.settle(created, "not checked: its namespace or its definition does not exist in a dry run")
		return nil
	case err != nil || live == nil || c.DryRun():
		return err
	case i.is(definitions):
		if err := c.awaitDefinition(ctx, live); err != nil {
			return err
		}
	case i.rolling && i.is(statefulSets) && isUnfinished(live):
		if err := c.resumeRollout(ctx, i, r, old); err != nil {
			return err
		}
	}
	return c.complete(ctx, i, r, old, live)
}

// resourceFor returns the resource in which an object can be created.
func (c *creator) resourceFor(ctx context.Context, i *item, old *unstructured.Unstructured) (kube.Resource, error) {
	r, err := c.resourceOf(ctx, i.life, old)
	if _, builtin := manifest.Find(i.resource()); err != nil || builtin || r.Version == old.GroupVersionKind().Version {
		return r, err
	}
	definition, err := c.Find(ctx, definitionKind, "", i.resource())
	if err == nil && text(definition, "spec", "conversion", "strategy") == "Webhook" {
		err = fmt.Errorf("it is stored as %s, which is not served, and only a webhook can convert it: serve that version for a moment", old.GetAPIVersion())
	}
	return r, err
}

// createOrGet returns the object in the cluster, or nil if it is left out.
func (c *creator) createOrGet(ctx context.Context, i *item, r kube.Resource, old *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	if i.result != "" { // an earlier call has come so far
		return c.getCreated(ctx, i, r)
	}
	_, builtin := manifest.Find(i.resource())
	o, err := renew(ctx, c, old, !r.Status && !builtin)
	if err != nil {
		return nil, err
	}
	refs, _, err := c.owners(ctx, i, old)
	if o.SetOwnerReferences(refs); err == nil && i.is(claims) {
		err = c.giveVolume(ctx, i, old, o)
	}
	if err != nil || i.result == leftOut {
		return nil, err
	}
	live, err := c.Create(ctx, r, o, undeleter)
	if apierrors.IsInvalid(err) || apierrors.IsForbidden(err) {
		// Admission and validation come first: an object that exists has used up its quota, or has its address.
		if there, _ := c.Get(ctx, r, i.object.Namespace, i.object.Name); there != nil {
			return c.existing(ctx, i, r, o, there)
		}
	}
	for i.is("services") && giveUpAddress(old, o.Object, err) {
		i.note(newAddresses)
		live, err = c.Create(ctx, r, o, undeleter)
	}
	if apierrors.IsAlreadyExists(err) {
		if live, err = c.Get(ctx, r, i.object.Namespace, i.object.Name); err == nil && live == nil {
			return nil, errAgain
		} else if err == nil {
			return c.existing(ctx, i, r, o, live)
		}
	}
	if err != nil {
		return nil, awaitSchema(r, err)
	}
	i.result = created
	c.noteAnswer(&i.verdict, old, live)
	return live, nil
}

// getCreated returns an object that has existed a moment ago.
func (c *creator) getCreated(ctx context.Context, i *item, r kube.Resource) (*unstructured.Unstructured, error) {
	live, err := c.Get(ctx, r, i.object.Namespace, i.object.Name)
	if err == nil && live == nil {
		err = errors.New("it was deleted again")
	}
	return live, err
}

// existing settles an object whose name is taken. It changes only the ServiceAccount that a new namespace has got.
func (c *creator) existing(ctx context.Context, i *item, r kube.Resource, o, live *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	switch {
	case live.GetDeletionTimestamp() != nil:
		return nil, terminating(live)
	case i.is("serviceaccounts") && manifest.LeftOut(live) != "" && manifest.LeftOut(o) == "" && len(live.GetOwnerReferences()) == 0:
		live, err := c.Patch(ctx, r, live, o.Object, undeleter)
		if apierrors.IsConflict(err) {
			return nil, errAgain
		} else if err == nil {
			i.result = created
		}
		return live, err
	case isUnfinished(live):
		i.result = created
	default:
		if i.result = existed; !i.is(claims) { // the notes are about an object that was not created
			i.reason = ""
		}
	}
	return live, nil
}

func isUnfinished(live *unstructured.Unstructured) bool {
	return slices.ContainsFunc(fields.Entries(live), func(e fields.Entry) bool { return e.Manager == undeleter })
}

// owners returns the references that an object can have by now. more says that another owner is still to come.
func (c *creator) owners(ctx context.Context, i *item, old *unstructured.Unstructured) (refs []metav1.OwnerReference, more bool, err error) {
	for _, ref := range old.GetOwnerReferences() {
		var notes verdict
		living, err := livingOwners(ctx, c, i.object.Namespace, []metav1.OwnerReference{ref}, &notes)
		if err != nil {
			return nil, false, err
		}
		if owner := i.after[ref.UID]; len(living) == 0 && owner != nil && (c.missed == nil || c.missed[owner]) {
			more = true
		} else {
			refs = append(refs, living...)
			i.note(notes.reason)
		}
	}
	return refs, more, nil
}

// complete gives a new object its last owners, and then its field managers. kube-apiserver ignores managers that come
// with the creation.
func (c *creator) complete(ctx context.Context, i *item, r kube.Resource, old, live *unstructured.Unstructured) error {
	if i.result == existed {
		return nil
	}
	refs, more, err := c.owners(ctx, i, old)
	if i.result = unfinished; more && c.missed != nil {
		// It keeps the field manager of undelete, so that the next run adds the reference.
		return errors.New("it exists, but lacks the reference to an owner that has failed, and its field managers")
	} else if err != nil || more {
		return err
	}
	err = retry.RetryOnConflict(conflicts, func() (err error) {
		if live == nil { // a controller has written meanwhile
			if live, err = c.getCreated(ctx, i, r); err != nil {
				return err
			}
		}
		if all := withOwners(live.GetOwnerReferences(), refs); len(all) > len(live.GetOwnerReferences()) {
			if live, err = c.Patch(ctx, r, live, metadata("ownerReferences", all), undeleter); err != nil {
				return err
			}
		}
		if managers := oldManagers(old, live); isUnfinished(live) {
			live, err = c.Patch(ctx, r, live, metadata("managedFields", managers), undeleter)
		}
		return err
	})
	if err == nil {
		i.result = created
	}
	return err
}

func metadata(field string, value any) map[string]any {
	return map[string]any{"metadata": map[string]any{field: value}}
}

// withOwners adds references to those that an object has.
func withOwners(has, refs []metav1.OwnerReference) []metav1.OwnerReference {
	for _, ref := range refs {
		if !slices.ContainsFunc(has, func(h metav1.OwnerReference) bool { return h.UID == ref.UID }) {
			has = append(has, ref)
		}
	}
	return has
}

// oldManagers returns the managed fields of a deleted object for its successor, with those of the controllers that have
// written since.
func oldManagers(old, live *unstructured.Unstructured) []metav1.ManagedFieldsEntry {
	entries := slices.DeleteFunc(old.GetManagedFields(), func(e metav1.ManagedFieldsEntry) bool {
		return e.Subresource == "status" || e.Manager == undeleter
	})
	for _, was := range old.GetOwnerReferences() {
		for _, is := range live.GetOwnerReferences() {
			for k := range entries {
				if sameOwner(was, is) && entries[k].FieldsV1 != nil {
					data, _ := json.Marshal(entries[k].FieldsV1) // it was read from JSON
					_ = json.Unmarshal(bytes.ReplaceAll(data, []byte(was.UID), []byte(is.UID)), entries[k].FieldsV1)
				}
			}
		}
	}
	for _, e := range live.GetManagedFields() {
		if e.Manager != undeleter && !slices.ContainsFunc(entries, func(old metav1.ManagedFieldsEntry) bool { return fields.SameManager(old, e) }) {
			entries = append(entries, e)
		}
	}
	if len(entries) == 0 {
		return []metav1.ManagedFieldsEntry{{}} // an empty list would be ignored
	}
	return entries
}

func sameOwner(a, b metav1.OwnerReference) bool {
	return kindOf(a).GroupKind() == kindOf(b).GroupKind() && a.Name == b.Name
}

// awaitDefinition waits until the server has the resource of a definition.
func (c *creator) awaitDefinition(ctx context.Context, definition *unstructured.Unstructured) error {
	kind := definitionKind
	kind.Group, kind.Kind = text(definition, "spec", "group"), text(definition, "spec", "names", "kind")
	for deadline := time.Now().Add(max(c.wait, time.Second)); ; {
		c.Forget(kind.Group)
		_, err := c.Client.Resource(ctx, kind)
		if !errors.Is(err, kube.ErrNotServed) || time.Now().After(deadline) {
			return err
		}
		if err := pause(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}
