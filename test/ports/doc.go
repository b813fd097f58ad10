// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package ports reserves loopback ports for the servers that the tests and the benchmarks start.
//
// A port that the kernel picks is not safe for a server in another process, because any outgoing connection can take
// the port before the server listens, or while the server restarts. This package therefore picks ports below the
// kernel's ephemeral range. A lock file for each port keeps two processes from picking the same port.
package ports
