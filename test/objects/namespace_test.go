// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"strings"
	"testing"
)

// TestWrongNamespace misspells and forgets -n.
func TestWrongNamespace(t *testing.T) {
	t.Parallel()
	m := startMistakes(t)
	m.namespace("")
	m.remove(m.object("ConfigMap", "settings", "", "a: b"))
	for _, namespace := range []string{"bank", "shop"} {
		key := "/registry/configmaps/" + namespace + "/app"
		m.put(key, "kubectl", "{apiVersion: v1, kind: ConfigMap, metadata: {name: app, namespace: "+namespace+"}}")
		m.remove(key)
	}
	m.object("ConfigMap", "app", "", "a: b")
	const attic = `in namespace "attic". If you mean that namespace, pass -n attic`
	for line, want := range map[string]string{
		"undelete cm/settings":                      "It was deleted " + attic,
		"undelete cm/settings -n atic":              "It was deleted " + attic,
		"undelete cm -n atic --until rev:4":         "Objects were deleted " + attic,
		"undelete cm/app -n shpo":                   `It was deleted in the namespaces "shop", "bank". If you mean one of those`,
		"undelete --since rev:2 -n atic":            `Objects were deleted in the namespaces "attic", "bank", "shop"`,
		"revert cm/settings -n atic --to rev:3":     "It was found " + attic,
		"history cm/settings":                       "It was found " + attic,
		"changes cm/settings --since rev:2 -n bank": "It was found " + attic,
	} {
		_, errs, code := run(t, append(strings.Fields(line), m.endpoint)...)
		if code != 1 || !strings.Contains(errs, want) || strings.Contains(errs, "backup") {
			t.Errorf("keelsonctl %s: exit code %d, want %q in\n%s", line, code, want, errs)
		}
	}
	ask(t, "a name that no namespace has", m.endpoint, []question{{"undelete cm/other -n attic", 1, "", "--fallback"}})
}

// TestNamesakeKeepsAdvice covers a deletion that may be older than the history, while another namespace has lost an
// object with the same name.
func TestNamesakeKeepsAdvice(t *testing.T) {
	t.Parallel()
	m := startMistakes(t, "--history-retention=0")
	m.namespace("")
	m.compact()
	m.remove(m.object("ConfigMap", "settings", "", "a: b"))
	const want = `pass -n attic. If it was deleted in namespace "shop" before the history began`
	ask(t, "a short history", m.endpoint, []question{{"undelete cm/settings -n shop", 1, "", want}})
}
