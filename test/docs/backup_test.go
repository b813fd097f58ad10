// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package docs

import (
	"testing"

	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/test/internal/guide"
)

// saveSnapshots makes backups without a WAL archive.
func saveSnapshots(t *testing.T, g *guide.Page) {
	c := startControlPlane(t, harness.Keelson, 1)
	reference := page(t, "docs/reference/backups.md")
	c.follow(g, "Take a snapshot by hand")
	c.follow(reference, "Rehearsals")
	c.follow(g, "Clone the cluster")
	c.follow(reference, "A copy of the data directory")
	c.nodes[0].write("/etc/keelson/s3-credentials", "[default]\naws_access_key_id = id\naws_secret_access_key = key\n")
	c.follow(reference, "S3")
}
