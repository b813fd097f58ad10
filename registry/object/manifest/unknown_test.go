// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

func wireField(number protowire.Number, parts ...[]byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), slices.Concat(parts...))
}

// podWith returns a stored Pod with further fields in its second container, and in its status.
func podWith(container, status []byte) []byte {
	name := wireField(1, []byte("a"))
	pod := wireField(2, wireField(1, name), wireField(2, wireField(2, name), wireField(2, name, container)), wireField(3, status))
	return slices.Concat(protobufPrefix, wireField(1, wireField(1, []byte("v1")), wireField(2, []byte("Pod"))), pod)
}

func TestUnknownFields(t *testing.T) {
	text := wireField(999, []byte("Isolated"))
	off := protowire.AppendVarint(protowire.AppendTag(nil, 999, protowire.VarintType), 0)
	const crd = `{"apiVersion":"apiextensions.k8s.io/v1beta1","kind":"CustomResourceDefinition",`
	for name, test := range map[string]struct {
		value []byte
		want  bool
	}{
		"none":              {podWith(nil, nil), false},
		"a text":            {podWith(text, nil), true},
		"a switch, off":     {podWith(off, nil), true},
		"an unset text":     {podWith(wireField(999), nil), false},
		"in the status":     {podWith(nil, text), false},
		"in a CRD":          {[]byte(crd + `"spec":{"future":1}}`), true},
		"in a CRD's status": {[]byte(crd + `"status":{"future":1}}`), false},
		"JSON is kept":      {[]byte(`{"apiVersion":"v1","kind":"Pod","spec":{"future":1}}`), false},
	} {
		if got := UnknownFields(test.value); (got != "") != test.want {
			t.Errorf("%s: %q", name, got)
		}
	}
	if UnknownFields(podWith(text, nil)) == UnknownFields(podWith(wireField(999, []byte("Default")), nil)) {
		t.Error("two values of a field can't be told apart")
	}
}

func FuzzUnknownFields(f *testing.F) {
	f.Add(wireField(999, []byte("Isolated")))
	f.Add(wireField(8, wireField(1, wireField(1, []byte("cpu")), wireField(2, wireField(1, []byte("1000m"))))))
	f.Fuzz(func(t *testing.T, container []byte) {
		value := podWith(slices.Concat(wireField(998, []byte("set")), container), nil)
		unknown := UnknownFields(value)
		if _, err := DecodeTyped(value); err == nil && fieldsOf(container) != nil && unknown == "" {
			t.Errorf("the field before %x is not found", container)
		}
	})
}
