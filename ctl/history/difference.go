// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/ctl/render"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	metadata "keelson.io/keelson/registry/object"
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

// Describe returns the details of a write that WriteOf has returned. It takes the values before and after the write,
// each of which may be nil.
func Describe(key registry.Key, e *Edit, before, after []byte) Details {
	return describe(key, e, newState(before), newState(after))
}

func describe(key registry.Key, e *Edit, before, after *state) Details {
	d := Details{ByController: IsEventOrLease(key.Group, key.Resource), Terminating: after.isTerminating()}
	// A deletion ends each Pod and each Job, so the version before it says more.
	beginsDeletion := d.Terminating && !before.isTerminating()
	subject := after
	if e.Operation == "delete" || (beginsDeletion && before.Metadata() != nil) {
		subject = before
	}
	object := subject.Metadata()
	if object == nil { // what can't be read may be the mistake
		return d
	}
	_, d.Release = nature.HelmRelease(object)
	w := nature.Write{Group: key.Group, Resource: key.Resource, Object: object, Creates: e.Operation == "create"}
	w.Managers, w.Unnamed = e.NamedManagers()
	if e.Operation == "update" {
		// The first two cases are most writes of a cluster. Decoding them would make a load several times slower.
		switch {
		case e.throughStatus:
			d.Summary = status
		case w.IsReplaceable() && w.ByControlPlane():
		default:
			w.Fields = before.changesTo(after, render.Changes)
			d.Summary = undo.Few(w.Fields)
		}
		// Without the subresource, the status is a field like any other.
		hasSubresource := slices.ContainsFunc(after.entries, func(e metadata.Entry) bool { return e.Subresource == status })
		d.ByController = d.ByController || (hasSubresource && d.Summary == status)
	}
	d.ByController = d.ByController || w.ByControlPlane()
	return d
}
