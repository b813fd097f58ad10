// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"keelson.io/keelson/test/e2e/internal/memberpods"
	"keelson.io/keelson/test/harness"
)

// TestRelayOfOtherRelease uses the plugin of one release with the relay of the other, as users do during an upgrade.
// The objects are larger than the multiplexer's buffer, so that each end must wait for the other.
func TestRelayOfOtherRelease(t *testing.T) {
	needKeelson(t)
	previous := harness.Build(t, harness.PreviousKeelsonctl)
	current := build(t, env.builder.Keelsonctl)
	opts := env.options
	opts.Nodes = 1
	cluster := startCluster(t, "releases", opts)

	admin := operator{T: t, cluster: cluster}
	admin.kubectl("create ns shop")
	var texts []string
	for i := range 8 {
		text := strings.Repeat(rand.Text(), 30_000)
		texts = append(texts, text)
		admin.create("shop", fmt.Sprintf("{apiVersion: v1, kind: ConfigMap, metadata: {name: large%d}, data: {text: %s}}", i, text))
	}

	for name, ends := range map[string]struct{ plugin, relay string }{
		"old plugin": {plugin: previous, relay: current},
		"old relay":  {plugin: current, relay: previous},
	} {
		t.Run(name, func(t *testing.T) {
			kubelet, err := memberpods.Start(t.Context(), cluster, linkAs(t, ends.relay, "keelsonctl"))
			check(t, err)
			defer func() { check(t, kubelet.Stop()) }()
			l := laptop{operator: operator{T: t, cluster: cluster, ctl: linkAs(t, ends.plugin, "kubectl-keelson")}, kubelet: kubelet}

			l.kubectl("delete cm/large0 -n shop")
			l.keelsonctl("undelete cm/large0 -n shop --apply", 0, "configmaps/large0 created")
			out := l.keelsonctl("get cm -n shop -o yaml", 0)
			for i, text := range texts {
				if !strings.Contains(out, text) {
					t.Errorf("the output lacks the text of large%d", i)
				}
			}
			l.awaitNoRelay()
			if started, _ := kubelet.Processes(); started == 0 {
				t.Error("no command has used a relay")
			}
		})
	}
}

// linkAs gives a program another name, in a directory of its own.
func linkAs(t *testing.T, program, name string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	check(t, os.Symlink(program, path))
	return path
}
