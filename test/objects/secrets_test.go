// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"encoding/base64"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/test/harness"
)

// startWithOldSecrets has a ConfigMap and two Secrets at revision 6. Later, one Secret is overwritten and the other one
// deleted, and all that is compacted. The old Secrets have hunter2 in their data and in an annotation.
func startWithOldSecrets(t *testing.T, kind harness.Kind) (*harness.Server, mistakes) {
	t.Helper()
	server := harness.Start(t, kind, harness.Options{})
	m := mistakes{&store{T: t, client: server.Client(t), objects: map[string]*unstructured.Unstructured{}}, "--endpoints=" + server.Endpoint()}
	m.namespace("")
	m.write("/registry/secrets/vault/sealed", "k8s:enc:aescbc:v1:key1:0123456789abcdef")
	settings := m.object("ConfigMap", "settings", "", "a: b")
	const note = ", annotations: {copy: hunter2}"
	m.object("Secret", "changed", note, "a: aHVudGVyMg==")
	m.remove(m.object("Secret", "gone", note, "a: aHVudGVyMg=="))
	m.object("Secret", "changed", "", "a: MQ==")
	m.remove(settings)
	m.remove("/registry/secrets/vault/sealed")
	m.compact()
	m.compact()
	return server, m
}

// TestKeptSecretsAreMasked reads Secrets that only the history has. test/ui and test/e2e do so with ui and serve.
func TestKeptSecretsAreMasked(t *testing.T) {
	t.Parallel()
	server, m := startWithOldSecrets(t, harness.Keelson)
	check := func(line string, want bool) {
		t.Helper()
		out, errs, _ := run(t, strings.Fields(line)...)
		shows := strings.Contains(out+errs, "hunter2") || strings.Contains(out+errs, base64.StdEncoding.EncodeToString([]byte("hunter2")))
		if shows != want || out == "" {
			t.Errorf("keelsonctl %s: want the Secret: %t\n%s%s", line, want, out, errs)
		}
	}
	checkAll := func(source string) {
		for line, reveals := range map[string]bool{
			"get secrets -n attic --at rev:6 -o yaml":                   true,
			"get secret/gone -n attic --at rev:6 -o jsonpath={.data.a}": true,
			"diff -n attic --from rev:6":                                true,
			"undelete --since rev:6 -n attic":                           true,
			"revert -n attic --to rev:6":                                true,
			"revert -n attic --by kubectl --since rev:6":                true,
			"revert -n attic --to rev:6 -o json":                        false,
			"history secret/changed -n attic -o json":                   false,
			"changes -n attic -o json":                                  false,
			"who -n attic -o json":                                      false,
			"sql SELECT(value),object(value)FROM(changes)":              false, // it does not read the history
		} {
			check(line+" "+source, false)
			check(line+" --reveal "+source, reveals)
		}
		ask(t, "encrypted", source, []question{{"get secret/sealed -n vault --at rev:6 -o yaml --reveal", 1, "", "encrypted by aescbc"}})
	}
	checkAll(m.endpoint)
	if strings.Contains(server.Log(), "--history-retention") {
		t.Errorf("the default causes a warning:\n%s", server.Log())
	}
	server.Kill()
	checkAll("--data-dir=" + server.DataDir())
}

// TestHistoryWithoutSecretsIsUpgraded wants the same answers after the upgrade from a release that kept no Secrets.
func TestHistoryWithoutSecretsIsUpgraded(t *testing.T) {
	harness.Long(t)
	t.Parallel()
	server, m := startWithOldSecrets(t, harness.FifthKeelson)
	var questions []question
	for _, line := range []string{
		"get cm,secrets -n attic --at rev:6 -o name", "diff -A --from rev:6", "diff -n attic --from rev:6", "changes -A --since rev:6",
		"history secret/gone -n attic", "undelete --since rev:6 -o name", "revert -n attic --to rev:6",
	} {
		out, errs, code := run(t, append(strings.Fields(line), m.endpoint)...)
		if out == "" {
			t.Fatalf("keelsonctl %s: %s", line, errs)
		}
		firstWord, _, _ := strings.Cut(errs, " ") // the advice is more exact with the newer member
		questions = append(questions, question{line, code, out, firstWord})
	}
	server.Stop()
	server.Become(harness.Keelson).Restart()
	ask(t, "at once", m.endpoint, questions)
	m.compact()
	ask(t, "after a compaction", m.endpoint, questions)
}
