// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"cmp"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/cmd/keelsonctl/internal/render"
	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/registry/object/manifest"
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
