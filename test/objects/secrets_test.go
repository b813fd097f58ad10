// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"encoding/base64"
	"os/exec"
	"strings"
	"testing"

	"keelson.io/keelson/test/harness"
)

// writeOldSecrets has a ConfigMap and two Secrets at revision 6. Later, one Secret is overwritten and the other one
// deleted, and all that is compacted. The old Secrets have hunter2 in their data and in an annotation.
func (m mistakes) writeOldSecrets() {
	m.Helper()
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
}

// TestKeptSecretsAreMasked reads Secrets that only the history has. test/ui and test/e2e do so with ui and serve.
func TestKeptSecretsAreMasked(t *testing.T) {
	t.Parallel()
	server := harness.Start(t, harness.Keelson, harness.Options{})
	m := mistakesOn(t, server)
	m.writeOldSecrets()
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

// settingsDeleted and settingsCreated are the diffs of the ConfigMap of writeOldSecrets.
const (
	settingsDeleted = `--- /registry/configmaps/attic/settings	revision 4
+++ /dev/null
@@ -1,9 +0,0 @@
-apiVersion: v1
-data:
-  a: b
-kind: ConfigMap
-metadata:
-  creationTimestamp: "2026-12-19T12:01:00Z"
-  name: settings
-  namespace: attic
-  uid: 00000000-0000-4000-8000-000000000002
`
	settingsCreated = `--- /dev/null
+++ /registry/configmaps/attic/settings	reverted
@@ -0,0 +1,9 @@
+apiVersion: v1
+data:
+  a: b
+kind: ConfigMap
+metadata:
+  creationTimestamp: "2026-12-19T12:01:00Z"
+  name: settings
+  namespace: attic
+  uid: 00000000-0000-4000-8000-000000000002
`
)

// withoutSecrets has the answers that keelsonctl got from the member that wrote testdata/without-secrets.tar.gz. Only
// the beginning of stderr is compared, because the advice is more exact with a newer member.
var withoutSecrets = []question{
	{"get cm,secrets -n attic --at rev:6 -o name", 0, "configmap/settings\n", "warning:"},
	{"diff -A --from rev:6", 1, settingsDeleted, "warning:"},
	{"diff -n attic --from rev:6", 1, settingsDeleted, "warning:"},
	{"changes -A --since rev:6", 0, `TIME REVISION OPERATION CHANGED BY NAMESPACE OBJECT
(time) 7 delete (deletion) attic secrets/gone
(time) 8 update (unknown) attic secrets/changed
(time) 9 delete (deletion) attic configmaps/settings
(time) 10 delete (deletion) vault secrets/sealed
`, "warning:"},
	{"history secret/gone -n attic", 0, `TIME REVISION OPERATION SIZE CHANGED BY FIELDS
(time) 6 create 0B (unknown) -
(time) 7 delete 0B (deletion) -
`, ""},
	{"undelete -A --since rev:6 -o name", 0, "configmap/settings\n", "Left out"},
	{"revert -n attic --to rev:6", 1, settingsCreated, "NAMESPACE"},
}

// TestHistoryWithoutSecretsIsUpgraded wants the same answers after the upgrade from a release that kept no Secrets.
//
// The recordings of the releases contain no Secrets, so this test has a data directory of its own. To make it, 0.3.0
// (commit efdc541c) was started with its default retention, got the writes of writeOldSecrets, and was stopped.
func TestHistoryWithoutSecretsIsUpgraded(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	unpack := exec.CommandContext(t.Context(), "tar", "-xzf", "testdata/without-secrets.tar.gz", "--no-same-owner", "--touch", "-C", dir)
	if out, err := unpack.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	// This is the default retention, except that the old versions do not expire.
	const keepHistory = "--history-retention=876000h,1GiB,events=0,leases=0"
	m := mistakesOn(t, harness.Start(t, harness.Keelson, harness.Options{DataDir: dir, Args: []string{keepHistory}}))
	ask(t, "at once", m.endpoint, withoutSecrets)
	m.compact()
	ask(t, "after a compaction", m.endpoint, withoutSecrets)
}
