// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ports

import (
	"runtime"
	"testing"
)

// Among 500 random picks from 20,000 ports, about six would be repeated without the locks.
func TestPortsAreDistinct(t *testing.T) {
	seen := map[int]bool{}
	for i := range 500 {
		port, err := Reserve()
		if err != nil {
			t.Fatal(err)
		}
		if seen[port] {
			t.Fatalf("port %d was reserved twice", port)
		}
		seen[port] = true
		if i%50 == 0 {
			runtime.GC()
		}
	}
}
