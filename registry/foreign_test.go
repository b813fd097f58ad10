// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"fmt"
	"maps"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

// shown returns the sums of a metric by "resource.group".
func shown(t *testing.T, a *Accountant, metric string) map[string]float64 {
	t.Helper()
	reg := prometheus.NewPedanticRegistry()
	reg.MustRegister(a)
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	sums := map[string]float64{}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			if labels := m.GetLabel(); family.GetName() == metric {
				sums[labels[len(labels)-1].GetValue()+"."+labels[0].GetValue()] += m.GetGauge().GetValue() + m.GetCounter().GetValue()
			}
		}
	}
	return sums
}

func TestForeignKeysAreNoLabels(t *testing.T) {
	keys := []string{
		"/app/sessions/user.1/7f3a9c0de1b2/expires", "/mail/example.com/alice/token", "example.com/alice/a/b",
		"/registry/c0ffee/x", "/registry/c0ffee/x/y", "/registry/corp.example.com/alice/token", "/skydns/10.0.0.1/db/x",
	}
	a := NewAccountant(DefaultMaxResources)
	for _, key := range keys {
		for _, c := range []Change{
			{Op: OpLoad, NewSize: 1}, {Op: OpDelete, OldSize: 1, History: 2}, {Op: OpPut, NewSize: 1, Foreign: true}, {Op: OpCompact, OldSize: 1, NewSize: 1, History: -1},
		} {
			c.Key = key
			a.Observe(c)
		}
	}
	for metric, each := range map[string]int{"objects": 1, "live_bytes": 1, "history_bytes": 1, "writes_total": 2} {
		if got := shown(t, a, "keelson_registry_"+metric); !maps.Equal(got, map[string]float64{"other.": float64(each * len(keys))}) {
			t.Errorf("%s: %v", metric, got)
		}
	}
}

func TestResourcesBecomeKnown(t *testing.T) {
	for _, prefix := range []string{"/registry", "/clusters/blue", "/kubernetes.io"} {
		a := NewAccountant(DefaultMaxResources)
		for _, key := range []string{ // in the order of a start
			"/acme.example.com/orders/shop/o", "/apiextensions.k8s.io/customresourcedefinitions/orders.acme.example.com",
			"/apiextensions.k8s.io/customresourcedefinitions/unused.acme.example.com", "/pods/shop/web", "/wardle.example.com/flunders/shop/f",
		} {
			a.Observe(Change{Op: OpLoad, Key: prefix + key, NewSize: 1})
		}
		want := map[string]float64{"orders.acme.example.com": 1, "customresourcedefinitions.apiextensions.k8s.io": 2, "pods.": 1, "other.": 1}
		if got := shown(t, a, "keelson_registry_objects"); !maps.Equal(got, want) {
			t.Errorf("%s: %v", prefix, got)
		}
		// The resource of an aggregated API server has no CRD.
		a.Observe(Change{Op: OpDelete, Key: prefix + "/wardle.example.com/flunders/shop/f", OldSize: 1})
		a.Observe(Change{Op: OpPut, Key: prefix + "/wardle.example.com/flunders/shop/g", NewSize: 1})
		want["other."] = 0
		want["flunders.wardle.example.com"] = 1
		if got := shown(t, a, "keelson_registry_objects"); !maps.Equal(got, want) {
			t.Errorf("%s, after a put: %v", prefix, got)
		}
		if got := shown(t, a, "keelson_registry_writes_total"); got["other."] != 1 || got["flunders.wardle.example.com"] != 1 {
			t.Errorf("%s: writes %v", prefix, got)
		}
	}
}

func TestForeignKeysDisplaceNoBuiltinResource(t *testing.T) {
	a := NewAccountant(2)
	for i := range 5 {
		a.Observe(Change{Op: OpLoad, Key: fmt.Sprintf("/app/user.%d/a/b", i), NewSize: 1})
	}
	a.Observe(Change{Op: OpLoad, Key: web, NewSize: 1})
	if got := shown(t, a, "keelson_registry_objects"); !maps.Equal(got, map[string]float64{"other.": 5, "pods.": 1}) {
		t.Error(got)
	}
}

func TestUnusedCRDsDisplaceNoResource(t *testing.T) {
	const prefix = "/registry/apiextensions.k8s.io/customresourcedefinitions/"
	a := NewAccountant(2)
	for i := range 5 {
		a.Observe(Change{Op: OpLoad, Key: fmt.Sprintf("%skind%ds.cloud.example.com", prefix, i), NewSize: 1})
	}
	a.Observe(Change{Op: OpLoad, Key: "/registry/cloud.example.com/kind4s/shop/a", NewSize: 1})
	want := map[string]float64{"customresourcedefinitions.apiextensions.k8s.io": 5, "kind4s.cloud.example.com": 1}
	if got := shown(t, a, "keelson_registry_objects"); !maps.Equal(got, want) {
		t.Error(got)
	}
	for i := range 5 {
		a.Observe(Change{Op: OpDelete, Key: fmt.Sprintf("%skind%ds.cloud.example.com", prefix, i), OldSize: 1})
	}
	if len(a.defined) != 0 {
		t.Errorf("deleted CRDs are kept: %v", a.defined)
	}
}

func TestIsObject(t *testing.T) {
	for value, want := range map[string]bool{
		"k8s\x00\n": true, "k8s:enc:aescbc:v1:a:": true, "\x00k8s": true, "\xd9\xd9\xf7\xa1": true,
		`{"apiVersion":"a.b/v1","kind":"C"}`: true, `{"kind":"C","apiVersion":"a.b/v1"}`: true,
		"": false, "k8s": false, "x": false, `{"kind":"session"}`: false, `{"user":"a"}`: false,
	} {
		if IsObject([]byte(value)) != want {
			t.Errorf("%q is an object: %v", value, !want)
		}
	}
}
