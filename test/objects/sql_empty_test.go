// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"strings"
	"testing"

	"keelson.io/keelson/test/harness"
)

// TestSQLEmptyValues wants an empty value to differ from the NULL of a deletion.
func TestSQLEmptyValues(t *testing.T) {
	t.Parallel()
	server := harness.Start(t, harness.Keelson, harness.Options{})
	client := server.Client(t)
	if _, err := client.Put(t.Context(), "key", ""); err != nil {
		t.Fatal(err)
	}
	if _, err := client.Delete(t.Context(), "key"); err != nil {
		t.Fatal(err)
	}
	const query = "SELECT op, value, object(value) AS o, label(value, 'a') AS l, manager(value) AS m FROM changes"
	for format, want := range map[string]string{
		"json":  `[{"l":null,"m":null,"o":null,"op":"create","value":""},{"l":null,"m":null,"o":null,"op":"delete","value":null}]`,
		"table": "OPVALUEOLMcreate<none><none><none>delete<none><none><none><none>",
	} {
		out, errs, _ := run(t, "sql", query, "-o", format, "--endpoints="+server.Endpoint())
		if got := strings.Join(strings.Fields(out+errs), ""); got != want {
			t.Errorf("%s: %s, want %s", format, got, want)
		}
	}
}
