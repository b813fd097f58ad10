// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// TestChangesBelowLongPath covers that the result does not grow with the product of depth and changed fields.
func TestChangesBelowLongPath(t *testing.T) {
	deep := func(value int64) *unstructured.Unstructured {
		fields := map[string]any{"x": value, "y": value}
		for range 9000 {
			fields = map[string]any{"a": fields}
		}
		return &unstructured.Unstructured{Object: fields}
	}
	if got := Changes(deep(1), deep(2)); len(got) != 1 || got[0] != strings.Repeat("a.", maxPath/2)+"a" {
		t.Errorf("%.100q", got)
	}
	if got := Changes(deep(1), deep(1)); got != nil {
		t.Errorf("equal objects: %.100q", got)
	}
}

func TestOwnerOfManyElements(t *testing.T) {
	var changed []string
	owned := map[string]map[string]any{"few": {}, "most": {}}
	for i := range 10_000 {
		changed = append(changed, fmt.Sprintf("env[e%d].value", i))
		owned[[]string{"few", "most", "most"}[i%3]][fmt.Sprintf(`k:{"name":"e%d"}`, i)] = map[string]any{"f:value": map[string]any{}}
	}
	var entries []any
	for manager, elements := range owned {
		entries = append(entries, map[string]any{"manager": manager, "fieldsV1": map[string]any{"f:env": elements}})
	}
	o := &unstructured.Unstructured{Object: map[string]any{"metadata": map[string]any{"managedFields": entries}}}
	if got := Owner(o, []string{"few", "most"}, changed); got != "most" {
		t.Errorf("owner %q", got)
	}
}
