// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package docs

import (
	"os"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/test/internal/guide"
)

func migrateOne(t *testing.T, g *guide.Page) {
	c := startControlPlane(t, harness.Etcd36, 1)
	c.follow(g, "Prepare")
	c.follow(g, "One node")
	c.wantObjects(harness.Keelson)
	n := c.nodes[0]
	if err := os.Remove(n.path("/etc/kubernetes/etcd.yaml")); err != nil { // a node that began with keelson has none
		t.Fatal(err)
	}
	n.write(etcdManifest, strings.Replace(read(t, n.path(etcdManifest)), "    - etcd\n", "    - etcd\n"+ownFlags(t), 1))
	c.follow(g, "Back to etcd")
	c.wantObjects(harness.Etcd36)
}

// ownFlags returns the lines of a manifest with all flags that etcd does not have.
func ownFlags(t *testing.T) string {
	t.Helper()
	section, flags := "", ""
	for line := range strings.Lines(read(t, "../../docs/configuration.md")) {
		if strings.HasPrefix(line, "## ") {
			section = line
		}
		name, _, isFlag := strings.Cut(strings.TrimPrefix(line, "| `"), "`")
		if isFlag && strings.HasPrefix(name, "--") && (section == "## Snapshots\n" || strings.Contains(line, "Not in etcd.")) {
			flags += "    - " + name + "=1\n"
		}
	}
	if flags == "" {
		t.Fatal("docs/configuration.md does not say which flags are keelson's own")
	}
	return flags
}

func migrateThree(t *testing.T, g *guide.Page) {
	c := startControlPlane(t, harness.Etcd36, 3)
	c.follow(g, "Prepare")
	for _, n := range c.nodes {
		c.only(n).follow(g, "One node")
		c.only(n).follow(g, "Three nodes")
	}
	c.wantObjects(harness.Keelson)
	c.awaitStorageVersion("3.7.0") // it rises some seconds after the last etcd has gone
	c.only(c.nodes[0]).follow(g, "Three nodes back")
	c.awaitStorageVersion("3.6.0")
	for _, n := range c.nodes {
		c.only(n).follow(g, "Back to etcd")
	}
	c.wantObjects(harness.Etcd36)
}

func moveToAnotherDirectory(t *testing.T, g *guide.Page) {
	c := startControlPlane(t, harness.Keelson, 1)
	c.follow(g, "Another directory")
	n := c.nodes[0]
	n.server.ReplaceArgs(append(n.settings(), "--data-dir="+n.path("/var/lib/etcd.new"))...)
	n.start(harness.Etcd36)
	n.await()
	c.wantObjects(harness.Etcd36)
}

func copyRunning(t *testing.T, g *guide.Page) {
	c := startControlPlane(t, harness.Etcd36, 1)
	c.follow(g, "Prepare")
	c.follow(g, "A copy of a running cluster")
	c.wantObjects(harness.Keelson)
	c.nodes[0].put("/registry/pods/default/new", "since")
	c.objects = c.nodes[0].list()
	c.follow(g, "Back to etcd")
	c.wantObjects(harness.Etcd36)
}

// awaitStorageVersion waits for what the reader of a table waits for.
func (c *controlPlane) awaitStorageVersion(version string) {
	c.Helper()
	for _, n := range c.nodes {
		client := n.server.Client(c.T)
		for {
			status, err := client.Status(c.Context(), n.server.Endpoint())
			if err != nil {
				c.Fatal(err)
			}
			if status.StorageVersion == version {
				break
			}
			<-time.After(50 * time.Millisecond)
		}
	}
}
