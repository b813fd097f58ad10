// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"fmt"
	"testing"

	"keelson.io/keelson/test/harness"
)

// TestStoppedMemberKnowsItsRetention has a member that keeps no old Pods. That gap must not count against the other
// resources, whether the member runs or not.
func TestStoppedMemberKnowsItsRetention(t *testing.T) {
	t.Parallel()
	server := harness.Start(t, harness.Keelson, harness.Options{Args: []string{"--history-retention=24h,1GiB,events=0,leases=0,pods=0"}})
	m := mistakesOn(t, server)
	m.namespace("")
	settings := m.object("ConfigMap", "settings", "", "")
	for _, image := range []string{"a", "b", "c"} {
		m.put("/registry/pods/attic/web", "kubectl", "{apiVersion: v1, kind: Pod, spec: {containers: [{name: c, image: "+image+"}]}}")
	}
	m.remove(settings)
	m.compact()
	questions := []question{{"undelete --since rev:4 -n attic -o name", 0, "configmap/settings\n", "do not keep older versions of pods"}}
	ask(t, "a running member", m.endpoint, questions)
	server.Stop()
	ask(t, "a stopped member", "--data-dir="+server.DataDir(), questions)
}

// TestCustomResourcesWithBuiltinNames has custom resources that are called like Secrets and Leases.
func TestCustomResourcesWithBuiltinNames(t *testing.T) {
	t.Parallel()
	m := startMistakes(t)
	m.namespace("")
	var keys []string
	for plural, kind := range map[string]string{"secrets": "Secret", "leases": "Lease"} {
		m.put(definitions+plural+".example.com", "kubectl-create", fmt.Sprintf("{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, "+
			"metadata: {name: %s.example.com}, spec: {group: example.com, scope: Namespaced, names: {plural: %[1]s, kind: %s}}}", plural, kind))
		key := "/registry/example.com/" + plural + "/attic/a"
		m.put(key, "kubectl-create", fmt.Sprintf("{apiVersion: example.com/v1, kind: %s, "+
			"metadata: {name: a, namespace: attic, annotations: {meta.helm.sh/release-name: a, note: of-%s}}}", kind, plural))
		keys = append(keys, key)
	}
	for _, key := range keys {
		m.remove(key)
	}
	m.compact()
	m.says("undelete --since rev:6 -n attic --exclude secrets", "note: of-secrets", "note: of-leases")
	m.says("get secrets.example.com -n attic --at rev:6 -o yaml", "note: of-secrets")
}
