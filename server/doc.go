// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package server is one running member. It reads the settings with package options, opens the layers below, and
// connects them:
//
//   - start.go connects package start, which decides whether and how the member starts. startserver.go answers
//     meanwhile.
//   - run.go opens the parts from bottom to top, serves, and closes the parts in reverse.
//   - peers.go connects the parts that exchange messages with other members.
//   - listen.go opens the ports. tls.go secures their connections, by package tlsinfo, which also reloads changed
//     files.
//   - observe.go connects the log and the store with their metrics.
//   - logger.go, logbound.go and logqueue.go write the server log.
//
// Everything else belongs in a package of its own.
//
// # The server log
//
// A server log that nobody reads must not stop the member.
//
// A write to a full pipe or a hung disk blocks, and lines are logged under raft's lock. So one goroutine does all
// writes. While the output keeps up, a caller waits for its line, so that a crash loses none. Otherwise lines wait in
// memory, and those past a bound are dropped and counted (invariant 7 of ARCHITECTURE.md). The line with which the
// process ends is never dropped.
package server
