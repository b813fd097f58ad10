// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"os"
	"slices"
	"testing"

	"keelson.io/keelson/cmd/keelsonctl/versions"
)

// TestSameManager covers that the command names the manager that package writer names in its own test.
func TestSameManager(t *testing.T) {
	after, err := os.ReadFile("../writer/testdata/after.json")
	if err != nil {
		t.Fatal(err)
	}
	v := versions.Version{Revision: 3, Value: after, Time: noon}
	if row := (&get{objects: &objects{}}).table([]found{{Version: v}}).Rows[0]; !slices.Contains(row, "kubectl or kubelet") {
		t.Errorf("get prints %q", row)
	}
}
