// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"keelson.io/keelson/test/harness"
)

// TestDependentsOfCRD deletes a CRD, whose object owns a ConfigMap and a Secret.
func TestDependentsOfCRD(t *testing.T) {
	t.Parallel()
	m := startMistakes(t, harness.KeepNoSecrets)
	place := filepath.Join(t.TempDir(), "backups")
	const definition = definitions + "gears.example.com"
	const gear = "/registry/example.com/gears/attic/a"
	define := func(metadata string) {
		m.put(definition, "kubectl", "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: gears.example.com"+
			metadata+"}, spec: {group: example.com, scope: Namespaced, names: {plural: gears, kind: Gear}}}")
	}
	m.namespace("")
	define("")
	m.put(gear, "kubectl", "{apiVersion: example.com/v1, kind: Gear, metadata: {name: a, namespace: attic}}")
	owner := fmt.Sprintf(", ownerReferences: [{apiVersion: example.com/v1, kind: Gear, name: a, uid: %s}]", m.objects[gear].GetUID())
	state := m.object("ConfigMap", "state", owner, "")
	password := m.object("Secret", "password", owner, "a: MQ==")
	m.save(place)
	define(marked)
	for _, key := range []string{gear, state, password, definition} {
		m.remove(key)
	}
	m.compact()
	const command = "undelete crd/gears.example.com --reveal -o name"
	const first = "customresourcedefinition.apiextensions.k8s.io/gears.example.com\nconfigmap/state\n"
	ask(t, "a member with backups", m.endpoint, []question{
		{command, 0, first + "gear.example.com/a\n", "secrets/password -n attic was deleted, too, and may be a dependent"},
		{command + " --fallback " + place, 0, first + "secret/password\ngear.example.com/a\n", "from the backup of"},
	})
}

// TestDependentsThroughCRD deletes an object that owns a CRD, as a composition tool's definition does. An object of
// that CRD owns a ConfigMap.
func TestDependentsThroughCRD(t *testing.T) {
	t.Parallel()
	m := startMistakes(t)
	const (
		class      = "/registry/storageclasses/tool"
		definition = definitions + "gears.example.com"
		gear       = "/registry/example.com/gears/attic/a"
	)
	ownedBy := func(key string) string {
		o := m.objects[key]
		return fmt.Sprintf(", ownerReferences: [{apiVersion: %s, kind: %s, name: %s, uid: %s}]", o.GetAPIVersion(), o.GetKind(), o.GetName(), o.GetUID())
	}
	m.namespace("")
	m.put(class, "kubectl", "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: tool}}")
	owner := ownedBy(class)
	define := func(metadata string) {
		m.put(definition, "kubectl", "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: gears.example.com"+
			owner+metadata+"}, spec: {group: example.com, scope: Namespaced, names: {plural: gears, kind: Gear}}}")
	}
	define("")
	m.put(gear, "kubectl", "{apiVersion: example.com/v1, kind: Gear, metadata: {name: a, namespace: attic}}")
	state := m.object("ConfigMap", "state", ownedBy(gear), "")
	other := m.object("ConfigMap", "other", "", "")
	m.remove(class)
	define(marked)
	for _, key := range []string{gear, state, other, definition} {
		m.remove(key)
	}
	out, errs, code := run(t, "undelete", "storageclass/tool", "-o=name", m.endpoint)
	if code != 0 || !strings.Contains(out, "gear.example.com/a") || !strings.Contains(out, "configmap/state") || strings.Contains(out, "other") {
		t.Errorf("exit code %d\n%s%s", code, out, errs)
	}
}

// TestWritesWithoutCRD has custom resources whose CRDs are not in the store.
func TestWritesWithoutCRD(t *testing.T) {
	t.Parallel()
	m := startMistakes(t)
	m.put("/registry/example.com/moons/io", "kubectl", "{apiVersion: example.com/v1, kind: Moon, metadata: {name: io}}")
	m.put("/registry/example.com/gears/attic/a", "kubectl", "{apiVersion: example.com/v1, kind: Gear, metadata: {name: a, namespace: attic}}")
	m.remove("/registry/example.com/gears/attic/a")
	for command, gears := range map[string]int{"changes": 2, "who": 1} {
		out, errs, code := run(t, command, "-A", m.endpoint)
		if code != 0 || strings.Count(out, "moons.example.com") != 1 || strings.Count(out, "gears.example.com") < gears {
			t.Errorf("%s: exit code %d\n%s%s", command, code, out, errs)
		}
	}
}
