// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"cmp"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/ctl/render"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo"
	"keelson.io/keelson/undo/nature"
)

// Difference returns the lines that differ between two versions of an object, or nothing. A version without a key
// stands for a missing object.
func (o *Reader) Difference(before, after versions.Version) (string, error) {
	if before.Revision == after.Revision {
		return "", nil
	}
	names := [2]string{"/dev/null", "/dev/null"}
	var both [2]*unstructured.Unstructured
	for i, v := range []versions.Version{before, after} {
		if v.Key == "" {
			continue
		}
		object, err := manifest.DecodeContent(v.Value)
		if err != nil {
			return "", o.Unreadable(v, err)
		}
		both[i] = object
		names[i] = fmt.Sprintf("%s\trevision %d", v.Key, v.Revision)
	}
	text, err := o.Compare(both, names)
	if err != nil {
		return "", fmt.Errorf("%s: %w", cmp.Or(after.Key, before.Key), err)
	}
	return text, nil
}

// Compare is Difference for two objects, of which one may be nil. It masks Secrets, and so changes them.
func (o *Reader) Compare(both [2]*unstructured.Unstructured, names [2]string) (string, error) {
	if !o.Reveal {
		manifest.Mask(both[0], both[1])
	}
	return render.Difference(both, names)
}

// status names a field, and the subresource through which controllers write that field.
const status = "status"

// Describe returns the details of a write whose manager is set. It takes the values before and after the write, each of
// which may be nil.
func Describe(key registry.Key, e *Edit, before, after []byte) Details {
	d := Details{ByController: IsRoutine(key)}
	value := after
	if e.Operation == "delete" {
		value = before
	}
	object, err := manifest.Metadata(value)
	if err != nil { // what can't be read may be the mistake
		return d
	}
	_, d.Release = nature.HelmRelease(object)
	w := nature.Write{Group: key.Group, Resource: key.Resource, Object: object, Creates: e.Operation == "create"}
	w.Managers, w.Unnamed = e.NamedManagers()
	if e.Operation == "update" {
		byOthers := slices.ContainsFunc(w.Managers, func(manager string) bool { return !lastWroteStatus(object, manager) })
		// "kubectl scale" leaves no time in the managed fields, so it may be taken for the status's last writer.
		if !byOthers && hasNewGeneration(before, object) {
			w.Unnamed = true
		}
		// The first two cases are most writes of a cluster. Decoding them would make a load several times slower.
		switch {
		case !byOthers && !w.Unnamed:
			d.Summary = status
		case w.IsReplaceable() && w.ByControlPlane():
		default:
			d.Summary = undo.Few(changedFields(before, after))
		}
		// Without the subresource, the status is a field like any other.
		hasSubresource := slices.ContainsFunc(object.ManagedFields, func(e metav1.ManagedFieldsEntry) bool { return e.Subresource == status })
		d.StatusOnly = hasSubresource && d.Summary == status
	}
	d.ByController = d.ByController || d.StatusOnly || w.ByControlPlane()
	return d
}

// IsRoutine says whether an object is an Event or a Lease. A custom resource may have such a name, too.
func IsRoutine(k registry.Key) bool {
	return nature.OfResource(k.Group, k.Resource) == nature.Record && IsEventOrLease(k.Resource)
}

// lastWroteStatus says whether a manager has written the status later than anything else.
func lastWroteStatus(o *metav1.PartialObjectMetadata, manager string) bool {
	return slices.ContainsFunc(o.ManagedFields, func(e metav1.ManagedFieldsEntry) bool {
		wroteLater := func(other metav1.ManagedFieldsEntry) bool {
			return other.Manager == manager && other.Subresource != status && !other.Time.Before(e.Time)
		}
		return e.Manager == manager && e.Subresource == status && !slices.ContainsFunc(o.ManagedFields, wroteLater)
	})
}

// hasNewGeneration says whether a write is known to have changed the generation, which no write of a status does.
func hasNewGeneration(before []byte, after *metav1.PartialObjectMetadata) bool {
	if after.Generation <= 1 {
		return false
	}
	old, err := manifest.Metadata(before)
	return err == nil && old.Generation != after.Generation
}

// changedFields returns nothing if a value can't be read.
func changedFields(before, after []byte) []string {
	old, errOld := manifest.DecodeContent(before)
	now, errNow := manifest.DecodeContent(after)
	if cmp.Or(errOld, errNow) != nil {
		return nil
	}
	return render.Changes(old, now)
}
