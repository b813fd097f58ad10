// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package render

import (
	"slices"
	"strings"

	"github.com/pmezard/go-difflib/difflib"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"
)

// Difference returns a unified diff of two objects in YAML, or nothing if they are equal. One of them may be nil.
func Difference(both [2]*unstructured.Unstructured, names [2]string) (string, error) {
	var lines [2][]string
	for i, object := range both {
		if object != nil {
			text, err := yaml.Marshal(object.Object)
			if err != nil {
				return "", err
			}
			lines[i] = slices.Collect(strings.Lines(string(text)))
		}
	}
	return difflib.GetUnifiedDiffString(difflib.UnifiedDiff{
		A: lines[0], B: lines[1], FromFile: names[0], ToFile: names[1], Context: 3,
	})
}
