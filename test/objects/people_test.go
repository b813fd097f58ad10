// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"fmt"
	"strings"
	"testing"
)

// TestLastApplied covers that people see the annotation of "kubectl apply" only if nothing else differs, and scripts
// always.
func TestLastApplied(t *testing.T) {
	t.Parallel()
	m := startMistakes(t)
	const annotation = "last-applied-configuration"
	apply := func(value, applied string) (revision int64) {
		m.put(oldToken, "kubectl-client-side-apply", fmt.Sprintf(`{apiVersion: v1, kind: Secret, data: {value: %s},
			metadata: {name: token, namespace: attic, annotations: {kubectl.kubernetes.io/%s: %s}}}`, value, annotation, applied))
		r, err := m.client.Get(t.Context(), oldToken)
		if err != nil {
			t.Fatal(err)
		}
		return r.Header.Revision
	}
	first := apply("b2xk", "hunter1")
	second := apply("bmV3", "hunter2")
	revertTo := "revert secret/token -n attic --to rev:"
	m.says(fmt.Sprint(revertTo, first), "secrets/token reverted data.value\n", "value: '*** (before)'", "!"+annotation, "!total")
	m.says("history secret/token -n attic", "data.value\n", "!"+annotation)
	m.says("history secret/token -n attic -o json", `"data.value"`, annotation)

	apply("bmV3", "hunter3")
	m.says(fmt.Sprint(revertTo, second), "reverted metadata.annotations[kubectl.kubernetes.io/"+annotation+"]", "!hunter")
	m.says("history secret/token -n attic", annotation)
	for from, shown := range map[int64]bool{first: false, second: true} {
		out, errs, code := run(t, "diff", "secret/token", "-n", "attic", "--from", fmt.Sprint("rev:", from), m.endpoint)
		if code != 1 || strings.Contains(out, annotation) != shown || strings.Contains(out, "hunter") {
			t.Errorf("diff from revision %d: exit code %d\n%s%s", from, code, out, errs)
		}
	}
}

func TestOnlyALargePlanIsCounted(t *testing.T) {
	t.Parallel()
	m := startMistakes(t)
	var keys []string
	for i := range 21 {
		keys = append(keys, m.object("ConfigMap", fmt.Sprint("c", i), "", ""))
	}
	r, err := m.client.Get(t.Context(), keys[0])
	if err != nil {
		t.Fatal(err)
	}
	line := fmt.Sprint("revert configmaps -n attic --to rev:", r.Header.Revision)
	for _, key := range keys[1:] {
		m.remove(key)
	}
	m.says(line, "configmaps/c20 created", "!total")
	m.remove(keys[0])
	m.says(line, "configmaps/c20 created", "total 0 21 0 0 0")
}

func TestWhoSortsByWrites(t *testing.T) {
	t.Parallel()
	m := startMistakes(t)
	const configMap = "{apiVersion: v1, kind: ConfigMap, metadata: {name: %s, namespace: shop}, data: {value: %s}}"
	m.put("/registry/configmaps/shop/large", "bulky", fmt.Sprintf(configMap, "large", strings.Repeat("x", 5000)))
	for _, name := range []string{"a", "b"} {
		m.put("/registry/configmaps/shop/"+name, "chatty", fmt.Sprintf(configMap, name, "x"))
	}
	m.says("who configmaps -n shop --limit 1", "chatty", "!bulky")
	m.says("who configmaps -n shop --limit 1 -o json", "bulky", "!chatty")
}
