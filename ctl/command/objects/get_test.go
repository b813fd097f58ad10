// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"os"
	"slices"
	"testing"
	"time"

	"keelson.io/keelson/ctl/versions"
)

// TestSameManager covers that the command names the manager that package history names in its own test.
func TestSameManager(t *testing.T) {
	after, err := os.ReadFile("../../history/testdata/after.json")
	if err != nil {
		t.Fatal(err)
	}
	v := versions.Version{Revision: 3, Value: after, Time: time.Date(2026, 12, 19, 12, 0, 0, 0, time.UTC)}
	if row := rowOf(v); !slices.Contains(row, "kubectl or kubelet") {
		t.Errorf("get prints %q", row)
	}
}
