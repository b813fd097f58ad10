// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"fmt"
	"maps"
	"testing"
)

const tabsCRD = "/registry/apiextensions.k8s.io/customresourcedefinitions/tabs.a.example.com"

func created(key string) Change   { return Change{Op: OpPut, Key: key, NewSize: 1} }
func deleted(key string) Change   { return Change{Op: OpDelete, Key: key, OldSize: 1, History: 2} }
func compacted(key string) Change { return Change{Op: OpCompact, Key: key, History: -2} }

// life is all that happens to an object.
func life(key string) []Change { return []Change{created(key), deleted(key), compacted(key)} }

func observe(a *Accountant, changes ...Change) {
	for _, c := range changes {
		a.Observe(c)
	}
}

func TestGoneResourceHasNoSeries(t *testing.T) {
	a := NewAccountant(DefaultMaxResources)
	for _, step := range []struct {
		what    string
		changes []Change
		writes  float64 // 0: no series
	}{
		{"a deletion", append([]Change{created(tab), deleted(tab)}, life(web)...), 2},
		{"its compaction", []Change{compacted(tab)}, 0},
		{"the same with a CRD", append([]Change{created(tabsCRD)}, life(tab)...), 2},
		{"the end of the CRD", []Change{deleted(tabsCRD), compacted(tabsCRD)}, 0},
		{"a new object", []Change{created(tab)}, 1},
		{"a snapshot with it", append([]Change{{Op: OpReset}, {Op: OpLoad, Key: tab, NewSize: 1}}, life(web)...), 1},
		{"a snapshot without it", append([]Change{{Op: OpReset}}, life(web)...), 0},
	} {
		observe(a, step.changes...)
		writes := shown(t, a, "keelson_registry_writes_total")
		if got, has := writes["tabs.a.example.com"]; got != step.writes || has != (got > 0) || writes["pods."] == 0 {
			t.Errorf("after %s, the writes are %v, want Pods, and %v of tabs", step.what, writes, step.writes)
		}
	}
}

func TestGoneResourcesDisplaceNoResource(t *testing.T) {
	a := NewAccountant(1)
	for i := range 10 {
		observe(a, life(fmt.Sprintf("/registry/g%d.example.com/things/t", i))...)
	}
	observe(a, created(tab))
	if got := shown(t, a, "keelson_registry_objects"); !maps.Equal(got, map[string]float64{"tabs.a.example.com": 1}) {
		t.Errorf("the objects are %v", got)
	}
}

// TestOverflowIsCountedOnce frees an account while a resource beyond the bound has an object.
func TestOverflowIsCountedOnce(t *testing.T) {
	const first = "/registry/b.example.com/things/t"
	a := NewAccountant(1)
	observe(a, created(first), created(tab), deleted(first), compacted(first), deleted(tab))
	if got := shown(t, a, "keelson_registry_objects"); !maps.Equal(got, map[string]float64{"other.": 0}) {
		t.Errorf("after the deletion, the objects are %v", got)
	}
	observe(a, compacted(tab), created(tab))
	if got := shown(t, a, "keelson_registry_objects"); !maps.Equal(got, map[string]float64{"other.": 0, "tabs.a.example.com": 1}) {
		t.Errorf("after the compaction, the objects are %v", got)
	}
}
