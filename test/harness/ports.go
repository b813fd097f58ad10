// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package harness

import (
	"net"
	"strconv"
	"testing"

	"keelson.io/keelson/test/ports"
)

// FreePort reserves an unused TCP port of 127.0.0.1 until the test process ends.
func FreePort(t testing.TB) int {
	t.Helper()
	port, err := ports.Reserve()
	if err != nil {
		t.Fatalf("harness: %v", err)
	}
	return port
}

const loopback = "127.0.0.1"

// Address returns host:port of a port on 127.0.0.1.
func Address(port int) string {
	return net.JoinHostPort(loopback, strconv.Itoa(port))
}
