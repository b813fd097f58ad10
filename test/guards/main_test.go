// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
	"testing"

	"keelson.io/keelson/test/harness"
)

func TestMain(m *testing.M) { harness.Main(m, harness.KeelsonServer, harness.Keelsonctl) }
