// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package apply

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo"
	"keelson.io/keelson/undo/fields"
)

// Kubernetes records no manager for a deletion, or for a write that only removes fields. So the undo of an incident
// first adds an entry to the object's managed fields, by which the next write counts as a part of that undo. Unlike an
// annotation, the entry starts no controller.

// announcedField exists in no object. kube-apiserver would drop an entry without any field.
const announcedField = `{"f:metadata":{"f:annotations":{"f:` + undo.UndoAnnotation + `":{}}}}`

// withFields returns an entry with the fields of a constant.
func withFields(entry metav1.ManagedFieldsEntry, constant string) metav1.ManagedFieldsEntry {
	entry.FieldsType = "FieldsV1"
	entry.FieldsV1 = &metav1.FieldsV1{}
	_ = json.Unmarshal([]byte(constant), entry.FieldsV1) // it is valid
	return entry
}

func withoutAnnouncement(o *unstructured.Unstructured) []metav1.ManagedFieldsEntry {
	return slices.DeleteFunc(o.GetManagedFields(), func(e metav1.ManagedFieldsEntry) bool { return strings.HasPrefix(e.Manager, undo.Announcer) })
}

// announce returns an object with the entry. The undo works without it, so after an error the object is returned as
// it was.
func (a *Applier) announce(ctx context.Context, r kube.Resource, o *unstructured.Unstructured) *unstructured.Unstructured {
	if a.name == "" || a.DryRun() {
		return o
	}
	entry := metav1.ManagedFieldsEntry{
		Manager: undo.ManagerOfUndo(undo.Announcer, a.name), Operation: metav1.ManagedFieldsOperationUpdate, APIVersion: o.GetAPIVersion(),
		Time: new(metav1.Now()),
	}
	entry = withFields(entry, announcedField)
	announced, err := a.Patch(ctx, r, o, metadata("managedFields", append(withoutAnnouncement(o), entry)), entry.Manager)
	if err != nil {
		return o
	}
	return announced
}

// announceDeletion is announce for an object that may have been written since it was read.
func (a *Applier) announceDeletion(ctx context.Context, r kube.Resource, o *unstructured.Unstructured) {
	if a.name == "" || a.DryRun() {
		return
	}
	if live, _ := a.Get(ctx, r, o.GetNamespace(), o.GetName()); live != nil && live.GetUID() == o.GetUID() {
		a.announce(ctx, r, live)
	}
}

// announceRemoval announces the change of one object into another, if that only removes fields. It returns the first
// object as it is then. The second one lacks the entry, so the change takes the entry away again.
func (a *Applier) announceRemoval(ctx context.Context, r kube.Resource, now, target *unstructured.Unstructured) *unstructured.Unstructured {
	shape := &fields.Shape{}
	shape.Learn(fields.Entries(now))
	changed := shape.Changed(now.Object, target.Object)
	if a.name == "" || len(shape.Removed(target.Object, changed).All()) < len(changed.All()) {
		return now
	}
	now = a.announce(ctx, r, now)
	target.SetResourceVersion(now.GetResourceVersion())
	entries := withoutAnnouncement(now)
	if len(entries) == 0 && len(now.GetManagedFields()) > 0 {
		entries = []metav1.ManagedFieldsEntry{{}} // an empty list would be ignored
	}
	target.SetManagedFields(entries)
	return now
}

// isBare says whether an undo is about to create an object for which Kubernetes would record no manager.
func (a *Applier) isBare(old *unstructured.Unstructured) bool {
	return a.name != "" && len(old.GetManagedFields()) == 0 && manifest.LeftOut(old) == ""
}

// annotated returns a copy of a bare object with a field that its manager can own. creator.complete removes the field.
func annotated(o *unstructured.Unstructured) *unstructured.Unstructured {
	o = o.DeepCopy()
	annotations := map[string]string{undo.UndoAnnotation: "unfinished"}
	maps.Copy(annotations, o.GetAnnotations())
	o.SetAnnotations(annotations)
	return o
}
