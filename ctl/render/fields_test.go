// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package render

import (
	"reflect"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// appliedObject has an image, and the annotation of "kubectl apply" unless that is empty.
func appliedObject(image, annotation string) *unstructured.Unstructured {
	o := &unstructured.Unstructured{Object: map[string]any{"image": image}}
	o.SetName("web")
	if annotation != "" {
		o.SetAnnotations(map[string]string{corev1.LastAppliedConfigAnnotation: annotation})
	}
	return o
}

func TestLastAppliedIsShownOnlyAlone(t *testing.T) {
	for name, c := range map[string]struct {
		before, after *unstructured.Unstructured
		fields        string
		shown         bool
	}{
		"with a change":         {appliedObject("a", "1"), appliedObject("b", "2"), "image", false},
		"added with a change":   {appliedObject("a", ""), appliedObject("b", "2"), "image", false},
		"equal beside a change": {appliedObject("a", "1"), appliedObject("b", "1"), "image", false},
		"alone":                 {appliedObject("a", "1"), appliedObject("a", "2"), lastAppliedPath, true},
		"removed alone":         {appliedObject("a", "1"), appliedObject("a", ""), "metadata.annotations", true},
		"in a new object":       {nil, appliedObject("a", "1"), "", false},
	} {
		both := [2]*unstructured.Unstructured{c.before, c.after}
		copies := [2]*unstructured.Unstructured{c.before.DeepCopy(), c.after.DeepCopy()}
		text, err := Difference(both, [2]string{"a", "b"})
		if err != nil || text == "" || strings.Contains(text, "annotations") != c.shown {
			t.Errorf("%s: error %v, and the diff\n%s", name, err, text)
		}
		if c.before != nil {
			if got := strings.Join(Changes(c.before, c.after), ", "); got != c.fields {
				t.Errorf("%s: the fields are %q, want %q", name, got, c.fields)
			}
		}
		if !reflect.DeepEqual(both, copies) {
			t.Errorf("%s: the objects were changed", name)
		}
	}
}

func TestFields(t *testing.T) {
	got := strings.Join(Fields([]string{lastAppliedPath, "spec.\x1b", "status.phase", "status.ready"}), ", ")
	if want := "spec.\uFFFD, status"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
