// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package node

import (
	"testing"

	"keelson.io/keelson/test/internal/rig"
)

func TestMain(m *testing.M) {
	rig.Main(m)
}
