// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/util/retry"

	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/undo"
	"keelson.io/keelson/undo/fields"
)

var errReplaced = errors.New("the object was not deleted, because another object with the same name has replaced it")

// change patches or deletes the object of a step.
func (a *Applier) change(ctx context.Context, s *undo.Step) error {
	now, err := s.Now()
	if err != nil {
		return err
	}
	r, err := a.resourceOf(ctx, s, now)
	if err != nil {
		return err
	}
	switch {
	case s.Action == undo.Prune && s.IsDeployer():
		err = a.pruneDeployer(ctx, r, s)
	case s.Action == undo.Prune:
		err = a.delete(ctx, r, now)
	default:
		err = a.revert(ctx, r, s, now)
	}
	if err == nil {
		s.Result = s.Action.Done()
	}
	return err
}

func (a *Applier) delete(ctx context.Context, r kube.Resource, o *unstructured.Unstructured) error {
	a.announceDeletion(ctx, r, o)
	switch err := a.Delete(ctx, r, o); {
	case apierrors.IsConflict(err):
		return errReplaced
	case apierrors.IsNotFound(err):
		return nil
	default:
		return err
	}
}

func (a *Applier) revert(ctx context.Context, r kube.Resource, s *undo.Step, now *unstructured.Unstructured) error {
	wanted, err := s.Wanted()
	if err != nil {
		return err
	}
	if err := a.renewOwners(ctx, s, now, wanted); err != nil {
		return err
	}
	if err := a.needInnerOwners(ctx, s, wanted); err != nil {
		return err
	}
	both := [2]*unstructured.Unstructured{now, wanted}
	var live *unstructured.Unstructured
	if !a.newer { // a patch replaces whole lists, and would remove the unknown fields in them
		live, err = a.send(ctx, r, s, both)
	}
	if a.newer || apierrors.IsConflict(err) {
		if both, err = rebase(ctx, a, r, both); err == nil {
			live, err = a.send(ctx, r, s, both)
		}
	}
	if err != nil {
		return a.awaitSchema(s, err)
	}
	return a.giveBack(ctx, r, s, live)
}

// renewOwners gives the references that come back the UIDs that their owners have by now. Those to the owners that the
// plan creates are left to referToOwners, because a Secret must be right before its owner is back.
func (a *Applier) renewOwners(ctx context.Context, s *undo.Step, now, wanted *unstructured.Unstructured) error {
	var kept, back []metav1.OwnerReference
	for _, ref := range wanted.GetOwnerReferences() {
		if undo.HasOwner(now, ref) {
			kept = append(kept, ref)
		} else if s.Owners[ref.UID] == nil {
			back = append(back, ref)
		}
	}
	if len(kept) == len(wanted.GetOwnerReferences()) {
		return nil
	}
	back, err := ExistingOwners(ctx, a, s.Object.Namespace, back, &s.Outcome)
	wanted.SetOwnerReferences(append(kept, back...))
	return err
}

// referToOwners gives a reverted object its references to the owners that the plan has created.
func (a *Applier) referToOwners(ctx context.Context, s *undo.Step) error {
	wanted, err := s.Wanted()
	if err != nil {
		return err
	}
	back := slices.DeleteFunc(wanted.GetOwnerReferences(), func(ref metav1.OwnerReference) bool { return s.Owners[ref.UID] == nil })
	if back, err = ExistingOwners(ctx, a, s.Object.Namespace, back, &s.Outcome); err != nil || len(back) == 0 {
		return err
	}
	r, err := a.resourceOf(ctx, s, wanted)
	if err != nil {
		return err
	}
	live, err := a.Get(ctx, r, s.Object.Namespace, s.Object.Name)
	if live == nil {
		return err // the read-back misses the object
	}
	if live, err = a.setOwners(ctx, s, r, live, withOwners(live.GetOwnerReferences(), back)); err != nil {
		return err
	}
	return a.giveBack(ctx, r, s, live)
}

// send makes the first of two objects into the second.
func (a *Applier) send(ctx context.Context, r kube.Resource, s *undo.Step, both [2]*unstructured.Unstructured) (*unstructured.Unstructured, error) {
	old, err := s.Old()
	if err != nil {
		return nil, err
	}
	now := both[0]
	target := both[1].DeepCopy()
	if s.Is(undo.Pods) {
		if now, err = a.resize(ctx, r, now, target); err != nil {
			return nil, err
		}
	}
	now = a.announceRemoval(ctx, r, now, target)
	write := func() (*unstructured.Unstructured, error) {
		if fields.SetsNull(now.Object, target.Object) { // in a merge patch, that would remove the field
			return a.Update(ctx, r, target, a.reverter())
		}
		return a.Patch(ctx, r, now, fields.MergePatch(now.Object, target.Object), a.reverter())
	}
	live, err := write()
	for giveWay(s, old, target, err) {
		live, err = write()
	}
	if err != nil {
		return nil, err
	}
	if s.Is(undo.Pods) && a.DryRun() { // it has not stored the resize
		copyResources(live, both[1])
	}
	return live, a.noteResponse(s, both[1], live)
}

// rebase returns both sides of the change of an object that was written after the store was read, as by a controller
// that reports its status. A write to one of the fields that go back is not overwritten.
func rebase(ctx context.Context, cluster *Applier, r kube.Resource, both [2]*unstructured.Unstructured) ([2]*unstructured.Unstructured, error) {
	live, err := cluster.Get(ctx, r, both[0].GetNamespace(), both[0].GetName())
	if err != nil {
		return both, err
	} else if live == nil || live.GetUID() != both[0].GetUID() {
		return both, errors.New("the object was deleted while the command was running")
	}
	shape := &fields.Shape{}
	shape.Learn(fields.Entries(both[0]))
	open := shape.Changed(both[0].Object, both[1].Object).Where(shape.Changed(both[1].Object, live.Object).Touches)
	if written := open.Where(shape.Changed(both[0].Object, live.Object).Touches); len(written) > 0 {
		return both, fmt.Errorf("another client changed %s while the command was running", written.Names())
	}
	return [2]*unstructured.Unstructured{live, {Object: shape.Restore(live.Object, both[1].Object, open)}}, nil
}

// giveBack gives the fields back to the managers that had applied them, such as Helm.
func (a *Applier) giveBack(ctx context.Context, r kube.Resource, s *undo.Step, live *unstructured.Unstructured) error {
	old, err := s.Old()
	if err != nil || a.DryRun() {
		return err
	}
	return retry.RetryOnConflict(conflicts, func() (err error) {
		if live == nil {
			if live, err = a.Get(ctx, r, s.Object.Namespace, s.Object.Name); live == nil {
				return err
			}
		}
		entries, moved, err := fields.GiveBack(live.GetManagedFields(), old.GetManagedFields(), a.reverter())
		if moved && err == nil {
			live, err = a.Patch(ctx, r, live, metadata("managedFields", entries), a.reverter())
		}
		return err
	})
}

// patcher returns the merge patch for an object, or nil for no change.
type patcher func(live *unstructured.Unstructured) map[string]any

// edit patches an object as it is in the cluster, and returns the result.
func (a *Applier) edit(ctx context.Context, h *undo.KeyHistory, manager string, patchOf patcher) (live *unstructured.Unstructured, _ error) {
	r, err := a.Resource(ctx, h.Last().Kind())
	if err != nil {
		return nil, err
	}
	err = retry.RetryOnConflict(conflicts, func() (err error) {
		if live, err = a.Get(ctx, r, h.Object.Namespace, h.Object.Name); live == nil {
			return cmp.Or(err, fmt.Errorf("%s was deleted while the command was running", h.Where()))
		}
		if patch := patchOf(live); patch != nil {
			live, err = a.Patch(ctx, r, live, patch, undo.ManagerOfUndo(manager, a.name))
		}
		return err
	})
	return live, err
}
