// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package apply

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

	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo"
	"keelson.io/keelson/undo/fields"
)

// Unfinished is the result of an object that exists, but lacks an owner or its field managers.
const Unfinished undo.Result = "unfinished"

// creator creates deleted objects through kube-apiserver.
type creator struct {
	*Applier
	// wantedPVs are the PVs that should come back, by name.
	wantedPVs map[string]bool
	// failedOwners are the owners that could not be created. It is nil until every object has had its last try.
	failedOwners map[*undo.Step]bool
}

func newCreator(a *Applier, plan *undo.Plan) *creator {
	c := &creator{Applier: a, wantedPVs: map[string]bool{}}
	for _, s := range plan.Steps {
		isWanted := s.IsOpen() || s.Result == undo.Failed
		if s.Action == undo.Create && s.Is(undo.PVs) && isWanted {
			c.wantedPVs[s.Object.Name] = true
		}
	}
	return c
}

// addOwners adds the references to the owners that were created after their dependents.
func (c *creator) addOwners(ctx context.Context, all []*undo.Step) {
	c.failedOwners = map[*undo.Step]bool{}
	var tasks []task
	for _, s := range all {
		for _, owner := range s.Owners {
			c.failedOwners[owner] = owner.Result == undo.Failed || IsHalted(owner)
		}
		if s.Result == Unfinished {
			tasks = append(tasks, task{s, func(ctx context.Context) error { return c.create(ctx, s) }})
		} else if s.Result == undo.Reverted && len(s.Owners) > 0 {
			tasks = append(tasks, task{s, func(ctx context.Context) error { return c.referToOwners(ctx, s) }})
		}
	}
	c.finish(ctx, tasks)
}

// create does what is still to do for an object. It may be called again after an error.
func (c *creator) create(ctx context.Context, s *undo.Step) error {
	old, err := s.Wanted()
	if err != nil {
		return err
	}
	r, err := c.resourceFor(ctx, s, old)
	var live *unstructured.Unstructured
	if err == nil {
		live, err = c.createOrGet(ctx, s, r, old)
	}
	switch {
	case err != nil:
		return err
	case c.DryRun() && s.Result == undo.Existed && !s.Trouble:
		return c.readBack(ctx, s)
	case c.DryRun():
		return c.checkStatusRight(ctx, s, r, old)
	case s.Is(undo.CRDs):
		if err := c.awaitCRD(ctx, live); err != nil {
			return err
		}
	case s.RestoresStatus && r.Status && s.Result == undo.Created && !hasOldStatus(live):
		if live, err = c.restoreStatus(ctx, s, r, old, live); err != nil {
			return err
		}
	case s.Rolling && s.Is(undo.StatefulSets) && undo.IsUnfinished(live):
		if err := c.resumeRollout(ctx, s, r, old); err != nil {
			return err
		}
	}
	if isSuspendedForStatus(s, r) && undo.IsUnfinished(live) {
		if live, err = c.resume(ctx, s, r, old); err != nil {
			return err
		}
	}
	return c.complete(ctx, s, r, old, live)
}

// resourceFor returns the resource in which an object can be created.
func (c *creator) resourceFor(ctx context.Context, s *undo.Step, old *unstructured.Unstructured) (kube.Resource, error) {
	r, err := c.resourceOf(ctx, s, old)
	if _, builtin := manifest.Find(s.Resource()); err != nil || builtin || r.Version == old.GroupVersionKind().Version {
		return r, err
	}
	crd, err := c.findFacts(ctx, undo.CRDKind, s.Resource())
	if err == nil && crd != nil && undo.HasConversionWebhook(crd) {
		err = fmt.Errorf("the object is stored as %s, which its CRD no longer serves, and only the conversion webhook can convert it. "+
			"Temporarily set served: true for that version in the CRD, and retry", old.GetAPIVersion())
	}
	return r, err
}

// createOrGet returns the object in the cluster.
func (c *creator) createOrGet(ctx context.Context, s *undo.Step, r kube.Resource, old *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	if !s.IsOpen() { // an earlier call has come so far
		return c.getCreated(ctx, s, r)
	}
	o, err := Renew(ctx, c, old)
	if err != nil {
		return nil, err
	}
	if _, builtin := manifest.Find(s.Resource()); !r.Status && !builtin {
		CopyStatus(o, old)
	}
	if err := c.needInnerOwners(ctx, s, o); err != nil {
		return nil, err
	}
	refs, _, err := c.owners(ctx, s, old)
	o.SetOwnerReferences(refs)
	if err == nil && s.Is(undo.PVCs) {
		err = c.reserveVolume(ctx, s, old, o)
	}
	if err != nil {
		return nil, err
	}
	if isSuspendedForStatus(s, r) {
		old = suspended(old)
		o = suspended(o)
	}
	if c.isBare(old) {
		old = annotated(old)
		o = annotated(o)
	}
	live, err := c.Create(ctx, r, o, c.undeleter())
	if apierrors.IsInvalid(err) || apierrors.IsForbidden(err) {
		// Admission and validation come first: an object that exists has used up its quota, or has its address.
		if there, _ := c.Get(ctx, r, s.Object.Namespace, s.Object.Name); there != nil {
			return c.existing(ctx, s, r, o, there)
		}
	}
	for giveWay(s, old, o, err) {
		live, err = c.Create(ctx, r, o, c.undeleter())
	}
	if s.Is(undo.Pods) && apierrors.IsInvalid(err) && len(injectedIn(old)) > 0 {
		if live, errWithout := c.createWithoutInjected(ctx, s, r, old, o); !apierrors.IsInvalid(errWithout) {
			return live, errWithout
		}
	}
	if apierrors.IsAlreadyExists(err) {
		if live, err = c.Get(ctx, r, s.Object.Namespace, s.Object.Name); err == nil && live == nil {
			return nil, errAgain
		} else if err == nil {
			return c.existing(ctx, s, r, o, live)
		}
	}
	if err != nil {
		return nil, c.awaitSchema(s, err)
	}
	s.Result = undo.Created
	if !c.DryRun() { // which allocates nothing, so the plan knows better
		noteAddresses(s, old, live)
	}
	return live, c.noteResponse(s, old, live)
}

// getCreated returns an object that has existed a moment ago.
func (c *creator) getCreated(ctx context.Context, s *undo.Step, r kube.Resource) (*unstructured.Unstructured, error) {
	live, err := c.Get(ctx, r, s.Object.Namespace, s.Object.Name)
	if err == nil && live == nil {
		err = errors.New("the object was deleted again while the command was running")
	}
	return live, err
}

// existing handles an object whose name is taken. It changes only the ServiceAccount that a new namespace has got.
func (c *creator) existing(ctx context.Context, s *undo.Step, r kube.Resource, o, live *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	switch {
	case s.ReplacesClaim && c.DryRun():
		s.Result = undo.Created
	case live.GetDeletionTimestamp() != nil:
		return nil, c.scope.Terminating(live)
	case s.Is("serviceaccounts") && isPlainDefaultAccount(live) && manifest.LeftOut(o) == "":
		live, err := c.Patch(ctx, r, live, o.Object, c.undeleter())
		if apierrors.IsConflict(err) {
			return nil, errAgain
		} else if err == nil {
			s.Result = undo.Created
		}
		return live, err
	case undo.IsUnfinished(live):
		s.Result = undo.Created
	case s.Trouble:
		s.Result = undo.Existed
		s.Reason = "it exists, but can't be compared with the deleted object, whose content is only available " + s.Reason
	default:
		tokens := s.Differences & undo.VoidTokens
		s.Outcome = undo.Outcome{Result: undo.Existed} // the notes are about an object that was not created
		if live.GetUID() != s.Base.UID() {
			s.Differences = tokens
		}
	}
	noteAddresses(s, o, live)
	return live, nil
}

// isPlainDefaultAccount says whether a ServiceAccount is as its controller creates it in each new namespace.
func isPlainDefaultAccount(account *unstructured.Unstructured) bool {
	return manifest.LeftOut(account) != "" && len(account.GetOwnerReferences()) == 0
}

// owners returns the references that an object can have by now. more says that another owner is still to come.
func (c *creator) owners(ctx context.Context, s *undo.Step, old *unstructured.Unstructured) (refs []metav1.OwnerReference, more bool, err error) {
	for _, ref := range old.GetOwnerReferences() {
		var notes undo.Outcome
		found, err := ExistingOwners(ctx, c, s.Object.Namespace, []metav1.OwnerReference{ref}, &notes)
		if err != nil {
			return nil, false, err
		}
		owner := s.Owners[ref.UID]
		mayStillCome := c.failedOwners == nil || c.failedOwners[owner]
		if len(found) == 0 && owner != nil && mayStillCome {
			more = true
		} else {
			refs = append(refs, found...)
			s.Note(notes.Reason)
		}
	}
	return refs, more, nil
}

// complete gives a new object its last owners, and then its field managers. kube-apiserver ignores managers that come
// with the creation.
func (c *creator) complete(ctx context.Context, s *undo.Step, r kube.Resource, old, live *unstructured.Unstructured) error {
	if s.Result == undo.Existed {
		return nil
	}
	refs, more, err := c.owners(ctx, s, old)
	s.Result = Unfinished
	if more && c.failedOwners != nil {
		// It keeps the field manager of undelete, so that the next run adds the reference.
		return errors.New("the object was created, but one of its owners could not be restored. " +
			"The object is still missing that owner reference and its original field managers")
	} else if err != nil || more {
		return err
	}
	err = retry.RetryOnConflict(conflicts, func() (err error) {
		if live == nil { // a controller has written meanwhile
			if live, err = c.getCreated(ctx, s, r); err != nil {
				return err
			}
		}
		if all := withOwners(live.GetOwnerReferences(), refs); len(all) > len(live.GetOwnerReferences()) {
			if live, err = c.setOwners(ctx, s, r, live, all); err != nil {
				return err
			}
		}
		if managers := oldManagers(old, live, s.RestoresStatus); undo.IsUnfinished(live) {
			patch := map[string]any{"managedFields": managers}
			if live.GetAnnotations()[undo.UndoAnnotation] != "" {
				patch["annotations"] = map[string]any{undo.UndoAnnotation: nil}
			}
			live, err = c.Patch(ctx, r, live, map[string]any{"metadata": patch}, c.undeleter())
		}
		return err
	})
	if err == nil {
		s.Result = undo.Created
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
// written since. hasStatus says that the successor has the old status.
func oldManagers(old, live *unstructured.Unstructured, hasStatus bool) []metav1.ManagedFieldsEntry {
	entries := slices.DeleteFunc(withoutAnnouncement(old), func(e metav1.ManagedFieldsEntry) bool {
		isOfLostStatus := e.Subresource == "status" && !hasStatus
		return isOfLostStatus || undo.IsUndeleter(e.Manager)
	})
	for _, was := range old.GetOwnerReferences() {
		for _, is := range live.GetOwnerReferences() {
			for k := range entries {
				if undo.SameOwner(was, is) && entries[k].FieldsV1 != nil {
					data, _ := json.Marshal(entries[k].FieldsV1) // it was read from JSON
					_ = json.Unmarshal(bytes.ReplaceAll(data, []byte(was.UID), []byte(is.UID)), entries[k].FieldsV1)
				}
			}
		}
	}
	for _, e := range live.GetManagedFields() {
		if !undo.IsUndeleter(e.Manager) && !slices.ContainsFunc(entries, func(old metav1.ManagedFieldsEntry) bool { return fields.SameManager(old, e) }) {
			entries = append(entries, e)
		}
	}
	if len(entries) == 0 {
		return []metav1.ManagedFieldsEntry{{}} // an empty list would be ignored
	}
	return entries
}

// awaitCRD waits until the server has the resource of a CRD.
func (c *creator) awaitCRD(ctx context.Context, crd *unstructured.Unstructured) error {
	kind := undo.CRDKind
	kind.Group = undo.Text(crd, "spec", "group")
	kind.Kind = undo.Text(crd, "spec", "names", "kind")
	for deadline := time.Now().Add(max(c.wait, time.Second)); ; {
		c.Forget(kind.Group)
		_, err := c.Resource(ctx, kind)
		if !errors.Is(err, kube.ErrNotServed) || time.Now().After(deadline) {
			return err
		}
		if err := pause(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}
