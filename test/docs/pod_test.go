// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package docs

import (
	"os"
	"slices"
	"strings"
	"testing"

	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/test/internal/guide"
)

// podHead is a manifest up to the member's flags. The Pod has the paths of the machine.
const podHead = `kind: Pod
spec:
  hostNetwork: true
  volumes: [{name: machine, hostPath: {path: /}}]
  containers:
  - volumeMounts: [{name: machine, mountPath: /}]
    command:
    - etcd
`

// startFor starts a cluster of keelson that runs as the guide's operator has it.
func startFor(t *testing.T, g *guide.Page, members int) *controlPlane {
	t.Helper()
	c := startControlPlane(t, harness.Keelson, members)
	if g.Way != guide.ForPod {
		return c
	}
	for _, n := range c.nodes {
		n.link(n.server.DataDir(), "/var/lib/etcd")
		flags := slices.DeleteFunc(n.settings(), func(flag string) bool { return strings.HasPrefix(flag, "--data-dir=") })
		n.write(etcdManifest, podHead+"    - --data-dir="+n.path("/var/lib/etcd")+"\n    - "+
			strings.Join(flags, "\n    - ")+"\n    image: registry.example.com/keelson/etcd:3.7.5-keelson.0.8.0\n")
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

// ownEtc gives keelsonctl on each node the /etc of that node, where it looks for the member's settings.
func (c *controlPlane) ownEtc() {
	c.Helper()
	for _, n := range c.nodes {
		if err := os.Remove(n.path("/bin/keelsonctl")); err != nil {
			c.Fatal(err)
		}
		n.link(harness.WithEtc(c.T, n.path("/etc"), harness.Build(c.T, harness.Keelsonctl)), "/bin/keelsonctl")
	}
}

// age restarts the members with flags that store their log, and gives them a past. from has the arguments that name
// their backups.
func (c *controlPlane) age(flags []string, from string) {
	c.Helper()
	c.ownEtc()
	c.restart(append(flags, harness.SnapshotEachMiB)...)
	var members harness.Members
	for _, n := range c.nodes {
		members = append(members, n.server)
	}
	members.Age(c.T, strings.Fields(c.nodes[0].texts.Replace(from))...)
	c.objects = c.nodes[0].list()
}

// ageInFolder is age with backups in a folder that the nodes share.
func (c *controlPlane) ageInFolder() {
	c.Helper()
	place := c.TempDir()
	c.age([]string{"--snapshot-schedule=@hourly", "--snapshot-log-interval=200ms", "--snapshot-dir=" + place}, place)
}
