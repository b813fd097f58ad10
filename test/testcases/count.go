// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package testcases

import "testing"

// Count returns how many of all cases a test runs: with -short a third, rounded up. The nightly "make test-all" runs
// all cases. If the test belongs to the quick tier, add it to SEARCHES in the Makefile, so that "make test-integration"
// runs all cases too.
func Count[N int | uint64](all N) N {
	if testing.Short() {
		return (all + 2) / 3
	}
	return all
}
