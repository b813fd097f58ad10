// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"os"
	"testing"
)

// TestSameManager covers that the command names the manager that package history names in its own test.
func TestSameManager(t *testing.T) {
	after, err := os.ReadFile("../../history/testdata/after.json")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := new(sqlFunctions).manager(after, nil); got != "kubectl or kubelet" || err != nil {
		t.Errorf("manager() returns %v, %v", got, err)
	}
}
