// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package versions

import (
	"testing"

	"keelson.io/keelson/etcdapi/objectspb"
	"keelson.io/keelson/registry"
)

// TestChoiceOfMember compares a member whose Pods are crowded with one that has joined later.
func TestChoiceOfMember(t *testing.T) {
	crowded := new(Query).period(&objectspb.Period{Since: 50, Oldest: 90, Crowded: "pods", OthersOldest: 10})
	younger := new(Query).period(&objectspb.Period{Since: 50, Oldest: 70})
	pods := Query{Selection: Selection{Resource: &registry.Resource{Plural: "pods"}}}
	if pods.missing(younger) >= pods.missing(crowded) {
		t.Error("for Pods, the member with more of their versions is not preferred")
	}
	for _, all := range []Query{{}, {Withheld: true}} {
		if missing := all.missing(crowded); missing != 0 {
			t.Errorf("for all resources, the crowded Pods count as a gap up to revision %d", missing)
		}
	}
}
