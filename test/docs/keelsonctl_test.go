// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package docs

import (
	"testing"

	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/test/internal/guide"
)

func diagnose(t *testing.T, g *guide.Page) {
	c := startControlPlane(t, harness.Keelson, 1)
	c.follow(g, "Connect")
	c.follow(g, "The member's settings")
	c.follow(g, "See who fills the store")
	c.follow(g, "Look for problems")
}
