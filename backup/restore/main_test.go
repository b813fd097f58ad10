// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"testing"

	"keelson.io/keelson/test/testcases"
)

func TestMain(m *testing.M) {
	testcases.SmallSegments()
	m.Run()
}
