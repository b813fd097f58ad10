// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package docs

import (
	"os"
	"slices"
	"strings"
	"testing"

	"keelson.io/keelson/test/harness"
)

// startFor starts a cluster of keelson that runs as the guide's operator has it.
func startFor(t *testing.T, g *guide, members int) *controlPlane {
	t.Helper()
	c := startControlPlane(t, harness.Keelson, members)
	if g.way != forPod {
		return c
	}
	for _, n := range c.nodes {
		n.link(n.server.DataDir(), "/var/lib/etcd")
		flags := slices.DeleteFunc(n.settings(), func(flag string) bool { return strings.HasPrefix(flag, "--data-dir=") })
		n.write(etcdManifest, "spec:\n  containers:\n  - command:\n    - etcd\n    - --data-dir="+n.path("/var/lib/etcd")+"\n    - "+
			strings.Join(flags, "\n    - ")+"\n    image: registry.example.com/keelson/etcd:3.7.5-keelson.0.2.0\n")
		n.pod = true
		if err := os.Remove(n.path(settings)); err != nil { // a command for systemd must not work by chance
			t.Fatal(err)
		}
	}
	return c
}

// restart restarts the members with further flags.
func (c *controlPlane) restart(flags ...string) {
	c.Helper()
	for _, n := range c.nodes {
		if !n.pod {
			n.write(settings, read(c.T, n.path(settings))+variables(flags))
			n.run("systemctl restart keelson")
		} else {
			n.write(etcdManifest, strings.Replace(read(c.T, n.path(etcdManifest)), "- etcd", strings.Join(append([]string{"- etcd"}, flags...), "\n    - "), 1))
			n.server.Stop()
			n.kubelet()
		}
		n.await()
	}
}
