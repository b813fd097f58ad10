// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package docs

import (
	"os"
	"testing"

	"keelson.io/keelson/test/harness"
)

func restoreOne(t *testing.T, g *guide) {
	c := startControlPlane(t, harness.Keelson, 1)
	c.follow(g, "Save and look")
	c.follow(g, "Rehearse a restore")
	c.nodes[0].put("/registry/pods/default/late", "lost")
	c.follow(g, "Restore one node")
	c.wantObjects(harness.Keelson)
	c.follow(g, "etcdutl")
	c.follow(g, "Restore for etcd")
	c.follow(g, "A copy of the data directory")
	c.nodes[0].write("/etc/keelson/s3-credentials", "[default]\naws_access_key_id = id\naws_secret_access_key = key\n")
	c.follow(g, "Schedule")
}

func restoreThree(t *testing.T, g *guide) {
	c := startFor(t, g, 3)
	c.only(c.nodes[0]).follow(g, "Save and look")
	c.only(c.nodes[0]).follow(g, "A copy of the data directory")
	saved := os.DirFS(c.nodes[0].path("/var/backups"))
	c.runAll(g.read(t, "Restore one node")[0])
	for _, n := range c.nodes[1:] {
		if err := os.CopyFS(n.path("/var/backups"), saved); err != nil {
			t.Fatal(err)
		}
	}
	c.follow(g, "Restore three nodes")
	c.wantObjects(harness.Keelson)
}
