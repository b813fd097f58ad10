// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/harness"
)

// TestSecretsByName asks for a deleted Secret after a compaction, which has removed its content.
func TestSecretsByName(t *testing.T) {
	t.Parallel()
	server := harness.Start(t, harness.Keelson, harness.Options{Args: []string{harness.KeepNoSecrets}})
	client := server.Client(t)
	flag := "--endpoints=" + server.Endpoint()
	Fill(t, client)
	if _, err := client.Compact(t.Context(), 24, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{"history", "changes"} {
		out, errs, code := run(t, command, "secret/token", "-n", "attic", flag)
		if code != 0 || errs != "" || !strings.Contains(plain(out), "18 create") || !strings.Contains(plain(out), "19 delete") {
			t.Errorf("%s: exit code %d\n%s%s", command, code, out, errs)
		}
	}
	ask(t, "beside another resource", flag, []question{{"get secret/token svc/old -n attic --at rev:18", 1, "", "does not go back that far"}})
}
