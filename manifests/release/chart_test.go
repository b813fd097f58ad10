// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestChart lets Helm read the packed chart, far from the checkout to which its alerts link.
func TestChart(t *testing.T) {
	if _, err := exec.LookPath("helm"); err != nil {
		t.Skip("helm is not in PATH")
	}
	r := &release{root: "../..", out: t.TempDir(), date: time.Unix(1_800_000_000, 0), version: "0.2.0", etcdVersion: "3.7.9"}
	if err := r.chart(); err != nil {
		t.Fatal(err)
	}
	for command, wants := range map[string][]string{
		"lint --strict": {"0 chart(s) failed"},
		"show chart":    {"\nversion: 0.2.0\n"},
		"template --set monitoring.podMonitor=true,monitoring.alerts=true": {`/etcd:3.7.9-keelson.0.2.0"`, "alert: KeelsonQuorumLost"},
	} {
		args := append(strings.Fields(command), filepath.Join(r.out, "keelson-0.2.0.tgz"))
		out, err := exec.CommandContext(t.Context(), "helm", args...).CombinedOutput()
		for _, want := range wants {
			if err != nil || !strings.Contains(string(out), want) {
				t.Errorf("helm %s: %v, want %q in\n%s", command, err, want, out)
			}
		}
	}
}
