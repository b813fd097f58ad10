// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package docs

import (
	"testing"
	"time"

	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/test/internal/guide"
)

func migrateByHand(t *testing.T, g *guide.Page) {
	c := startControlPlane(t, harness.Etcd36, 1)
	n, steps := c.nodes[0], g.Steps(t, "By hand")
	c.follow(g, "Prepare")
	convert := func(commands []string, to harness.Kind) {
		n.server.Stop()
		for _, command := range commands {
			n.shell(command)
		}
		n.start(to)
		n.await()
		c.wantObjects(to)
	}
	convert(steps[0], harness.Keelson)
	c.follow(g, "Remove etcd's store")
	n.put("/registry/pods/default/new", "since")
	c.objects = n.list()
	convert(steps[1], harness.Etcd36)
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
