// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package docs

import (
	"testing"

	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/test/internal/guide"
)

// saveSnapshots makes backups without a stored log.
func saveSnapshots(t *testing.T, g *guide.Page) {
	c := startControlPlane(t, harness.Keelson, 1)
	c.follow(g, "Save and look")
	c.follow(g, "Rehearse a restore")
	c.follow(g, "Make a copy for tests")
	c.follow(g, "A copy of the data directory")
	c.nodes[0].write("/etc/keelson/s3-credentials", "[default]\naws_access_key_id = id\naws_secret_access_key = key\n")
	c.follow(g, "Schedule")
}
