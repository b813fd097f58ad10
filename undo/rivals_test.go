// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import "testing"

func TestRivals(t *testing.T) {
	const port = " {spec: {ports: [{port: 80, nodePort: 30080}]}}"
	const host = " {spec: {rules: [{host: shop.example.com}]}}"
	const full = "put quota/a {status: {hard: {count/configmaps: 1, secrets: 1}, used: {count/configmaps: 1, secrets: 1}}}"
	for _, c := range []struct {
		setup, kind, fields, later string
		isRival, swaps             bool
	}{
		{"put cm/none", "svc", port, "", true, true},
		{"put cm/none", "ingress", host, "", true, true},
		{full, "cm", "", "", true, true},
		{"put cm/none", "svc", "", "", false, false},
		{"put cm/none", "cm", "", "", false, false},
		{full, "secret", "", "", true, false},
		{"put cm/none", "svc", port, "put svc/new finalizer=example.com/cleanup", true, false},
		{"put cm/none", "svc", port, "put pod/a owner=svc/new", true, false},
		{full, "cm", "", "put deploy/a" + reading("cm/new?"), true, false},
	} {
		scenario := []string{c.setup, "put " + c.kind + "/old" + c.fields, "point", "del " + c.kind + "/old", "put " + c.kind + "/new" + c.fields}
		if c.later != "" {
			scenario = append(scenario, c.later)
		}
		old := Make(objectsOf(scenario...), scopeOf("revert --prune", scenario)).Steps[0]
		if (len(old.Rivals) == 1) != c.isRival || old.Swaps != c.swaps || (c.swaps && old.Differences != 0) {
			t.Errorf("%q: %s has %d rivals, and swaps: %t", scenario, old.Name(), len(old.Rivals), old.Swaps)
		}
	}
}
