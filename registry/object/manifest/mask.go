// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// Mask replaces the data and the annotations of a Secret in two versions of an object, each of which may be nil. As in
// kubectl diff, values that differ remain different. Other objects stay as they are.
//
// "kubectl apply" and other tools keep a copy of the whole object in an annotation, each under a name of its own and
// often compressed.
func Mask(before, after *unstructured.Unstructured) {
	for _, path := range [][]string{{"data"}, {"metadata", "annotations"}} {
		old, now := secrets(before, path), secrets(after, path)
		mask(before, path, old, now, "*** (before)")
		mask(after, path, now, old, "*** (after)")
	}
}

// MaskSecret is Mask for a single Secret. Its data stays valid: JSON has the mask in base64.
func MaskSecret(s *corev1.Secret) {
	for key := range s.Data {
		s.Data[key] = []byte(hidden)
	}
	for key := range s.Annotations {
		s.Annotations[key] = hidden
	}
}

// hidden stands for a value of a Secret.
const hidden = "***"

// secrets returns the values below a path of a Secret.
func secrets(o *unstructured.Unstructured, path []string) map[string]any {
	if o == nil || o.GetKind() != "Secret" || groupOf(o) != "" {
		return nil
	}
	values, _, _ := unstructured.NestedMap(o.Object, path...)
	return values
}

// mask replaces the values below a path. A value that is another one in the other version becomes differs.
func mask(o *unstructured.Unstructured, path []string, values, other map[string]any, differs string) {
	for key, value := range values {
		masked := hidden
		if was, ok := other[key]; ok && !reflect.DeepEqual(was, value) {
			masked = differs
		}
		_ = unstructured.SetNestedField(o.Object, masked, slices.Concat(path, []string{key})...) // the field is there
	}
}
