// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import "testing"

// TestIsZero sets a bit in each byte in turn, with lengths around the size of the parts that isZero compares.
func TestIsZero(t *testing.T) {
	for _, length := range []int{0, 1, len(zeroPage) - 1, len(zeroPage), 2*len(zeroPage) + 1} {
		b := make([]byte, length)
		if !isZero(b) {
			t.Errorf("%d zeros are not zero", length)
		}
		for i := range b {
			b[i] = 1
			if isZero(b) {
				t.Fatalf("the bit in byte %d of %d is missed", i, length)
			}
			b[i] = 0
		}
	}
}
