// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package testcases shortens the tests that go through many random cases. Only tests import it.
package testcases
