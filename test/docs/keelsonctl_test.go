// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package docs

import (
	"testing"

	"keelson.io/keelson/test/harness"
)

func diagnose(t *testing.T, g *guide) {
	c := startControlPlane(t, harness.Keelson, 1)
	c.follow(g, "Connect")
	c.follow(g, "The member's settings")
	c.follow(g, "See who fills the store")
	c.follow(g, "Look for problems")
}
