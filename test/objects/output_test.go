// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"fmt"
	"strings"
	"testing"

	"keelson.io/keelson/test/harness"
)

// TestOutput covers objects that are hard to print, and the flags that shorten an answer.
func TestOutput(t *testing.T) {
	t.Parallel()
	server := harness.Start(t, harness.Keelson, harness.Options{})
	client := server.Client(t)
	put := func(key, metadata, rest string) {
		value := fmt.Sprintf(`{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {%s}, %s}`, metadata, rest)
		if _, err := client.Put(t.Context(), "/registry/"+key, value); err != nil {
			t.Fatal(err)
		}
	}
	put("configmaps/shop/a-deep\x1b[2J", `"name": "a-deep\u001b[2J"`, `"a": `+strings.Repeat("[", 9000)+strings.Repeat("]", 9000))
	put("configmaps/shop/b-text", `"name": "b-text"`, `"data": {"<<": "a\u0085\u009b\u007f"}`)
	put("pods/shop/gone", `"name": "gone", "labels": {"app": "web"}`, `"spec": {}`)
	if _, err := client.Delete(t.Context(), "/registry/pods/shop/gone"); err != nil {
		t.Fatal(err)
	}
	const tooDeep = "nested more than 256 levels deep"
	for _, test := range []struct {
		command        string
		code           int
		out, not, errs string
	}{
		{"get cm -o yaml", 1, `"<<": "a\N\x9B\x7F"`, "a-deep", "a-deep\ufffd[2J at revision 2"},
		{"get cm -o json", 1, `"a\u0085\u009b\u007f"`, "a-deep", tooDeep},
		{"get cm -o name", 0, "configmap/a-deep\ufffd[2J\nconfigmap/b-text\n", "gone", ""},
		{"diff cm --from rev:1", 2, `+  "<<": `, "a-deep", tooDeep},
		{"changes -l app=web --since rev:4", 0, "delete", "create", ""},
		{"changes -l app!=web", 0, "b-text", "gone", ""},
		{"changes -l a=b=c", 1, "", "TIME", "--selector"},
		{"who --limit 1", 0, "configmaps", "pods", "1 of 3 rows"},
		{"who --limit -1", 1, "", "RESOURCE", "--limit -1"},
	} {
		out, errs, code := run(t, append(strings.Fields(test.command), "-n", "shop", "--endpoints", server.Endpoint())...)
		if code != test.code || !strings.Contains(out, test.out) || strings.Contains(out, test.not) || !strings.Contains(errs, test.errs) ||
			strings.ContainsAny(out+errs, "\x1b\u009b") {
			t.Errorf("%s: exit code %d, %q, %q", test.command, code, out, errs)
		}
	}
}
