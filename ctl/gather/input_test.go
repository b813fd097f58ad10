// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"testing"

	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/undo"
)

// TestMaskIsNeverRestored reads a Secret as a related object, which is masked. After a wait for a deletion, the plan is
// made again, and restores that Secret.
func TestMaskIsNeverRestored(t *testing.T) {
	const key = "/registry/secrets/shop/db"
	secret := func(data string) versions.Version {
		k, _ := registry.Parse(key)
		return versions.Version{Key: key, Object: k, Revision: 2, Value: []byte(`{"apiVersion":"v1","kind":"Secret","data":{"a":"` + data + `"}}`)}
	}
	reader := &history.Reader{}
	kept := NewContents(reader)
	masked := secret("mask")
	masked.StoredSize = len(masked.Value)
	first := New(reader, kept)
	if _, err := first.addTo(first.Objects.Related, masked, nil); err != nil {
		t.Fatal(err)
	}
	second := New(reader, kept)
	h, err := second.add(secret("real"), nil)
	if err != nil {
		t.Fatal(err)
	}
	o, err := second.load(h, h.Last())
	if got := undo.Text(o, "data", "a"); got != "real" {
		t.Errorf("the plan has the value %q (%v)", got, err)
	}
}
