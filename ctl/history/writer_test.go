// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"os"
	"testing"
	"time"

	"keelson.io/keelson/ctl/versions"
)

// TestSameManager has an object that kubectl wrote within the same second as another manager, whose entry comes later
// in the managed fields. Only the version before tells the two apart. The commands' tests read the same files.
func TestSameManager(t *testing.T) {
	before, err := os.ReadFile("testdata/before.json")
	if err != nil {
		t.Fatal(err)
	}
	after, err := os.ReadFile("testdata/after.json")
	if err != nil {
		t.Fatal(err)
	}
	v := versions.Version{Revision: 3, Value: after, Before: before, Time: time.Date(2026, 12, 19, 12, 0, 0, 0, time.UTC)}
	if got := WriteOf(v).Manager; got != "kubectl" {
		t.Errorf("the write is by %s", got)
	}
}
