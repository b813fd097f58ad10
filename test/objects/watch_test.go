// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"bufio"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"keelson.io/keelson/test/harness"
)

// TestWatch covers that the command prints the writes before its start and after it, until it is interrupted.
// The filter for controllers also applies to the new writes.
func TestWatch(t *testing.T) {
	t.Parallel()
	server := harness.Start(t, harness.Keelson, harness.Options{})
	client := server.Client(t)
	put := func(name string) {
		if _, err := client.Put(t.Context(), "/registry/configmaps/shop/"+name, `{"apiVersion": "v1", "kind": "ConfigMap"}`); err != nil {
			t.Fatal(err)
		}
	}
	put("before")
	cmd := exec.CommandContext(t.Context(), harness.Build(t, harness.Keelsonctl), "changes", "-n", "shop", "--since", "1h", "-w",
		"--hide-controllers", "--endpoints", server.Endpoint())
	cmd.Env = harness.CleanEnviron()
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(out)
	for _, want := range []string{"OBJECT", "configmaps/before", "configmaps/after"} {
		if want == "configmaps/after" {
			const account = `{"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "default"}}`
			if _, err := client.Put(t.Context(), "/registry/serviceaccounts/shop/default", account); err != nil {
				t.Fatal(err)
			}
			put("after")
		}
		if !lines.Scan() || !strings.HasSuffix(lines.Text(), want) {
			t.Fatalf("%q (%v), want %s", lines.Text(), lines.Err(), want)
		}
	}
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
}
