// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"strconv"
	"testing"

	"k8s.io/apimachinery/pkg/runtime/serializer/cbor/direct"

	"keelson.io/keelson/registry/object"
)

// TestCBORAsKubeAPIServerTakesIt covers custom resources beyond the default limits of the CBOR library.
func TestCBORAsKubeAPIServerTakesIt(t *testing.T) {
	var deep any = "end"
	for range 500 {
		deep = map[string]any{"a": deep}
	}
	wide := map[string]any{}
	for i := range 1<<17 + 1 {
		wide[strconv.Itoa(i)] = true
	}
	for name, field := range map[string]any{"deep": deep, "long": make([]any, 1<<17+1), "wide": wide, "METADATA": "text"} {
		value, err := direct.Marshal(map[string]any{
			"apiVersion": "example.com/v1", "kind": "Thing", name: field,
			"metadata": map[string]any{"name": "t", "managedFields": []any{map[string]any{"manager": "maker"}}},
		})
		if err != nil {
			t.Fatal(err)
		}
		value = append([]byte{0xd9, 0xd9, 0xf7}, value...)
		if entries, err := object.Entries(value); err != nil || len(entries) != 1 || entries[0].Manager != "maker" {
			t.Errorf("%s: the entries are %v, %v", name, entries, err)
		}
		if o, err := Metadata(value); err != nil || o.Name != "t" {
			t.Errorf("%s: the metadata are %v, %v", name, o, err)
		}
	}
}
