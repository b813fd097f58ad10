// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"testing"

	"sigs.k8s.io/yaml"

	"keelson.io/keelson/registry/object/manifest"
)

func TestCompareHidesNoField(t *testing.T) {
	const (
		custom = "apiVersion: example.com/v1\nkind: Release\n"
		pod    = "apiVersion: v1\nkind: Pod\n"
		policy = "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\n"
		node   = "apiVersion: v1\nkind: Node\n"
		volume = "apiVersion: v1\nkind: PersistentVolume\n"
	)
	for _, c := range []struct{ kind, wanted, live, want string }{
		{custom, "values: {limits: null, a: 1}", "values: {a: 1}", "values.limits"},
		{custom, "spec: {selfSigned: {}, a: 1}", "spec: {a: 1}", "spec.selfSigned"},
		{custom, "spec: {allowed: [], a: 1}", "spec: {a: 1}", "spec.allowed"},
		{custom, "spec: {ratio: 1.0}\nmetadata: {uid: a}", "spec: {ratio: 1}\nmetadata: {uid: b}\nstatus: {ok: true}", ""},
		{policy, "spec: {ingress: [{from: [{namespaceSelector: {}}]}]}", "spec: {ingress: [{from: [{}]}]}", "spec.ingress"},
		{volume, "spec: {claimRef: {name: a, uid: old}}", "spec: {claimRef: {name: b, uid: new}}", "spec.claimRef.name"},
		{node, "spec: {}", "spec: {taints: [{key: node.kubernetes.io/not-ready}]}", ""},
		{node, "spec: {taints: [{key: gpu}]}", "spec: {taints: [{key: node.kubernetes.io/not-ready}]}", "spec.taints"},
		// Releases of Kubernetes print these differently.
		{pod, "spec: {containers: [{name: c}]}", "metadata: {creationTimestamp: null}\nspec: {containers: [{name: c, resources: {}}]}", ""},
	} {
		wanted := must(manifest.Decode(must(yaml.YAMLToJSON([]byte(c.kind + c.wanted)))))
		live := must(manifest.Decode(must(yaml.YAMLToJSON([]byte(c.kind + c.live)))))
		if got := must(Compare(wanted, live)).Differ.Names(); got != c.want {
			t.Errorf("%q and %q differ in %q, want %q", c.wanted, c.live, got, c.want)
		}
	}
}
