// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package logqueue keeps a server log that nobody reads from stopping the member.
//
// A write to a full pipe or a hung disk blocks, and lines are logged under raft's lock. So one goroutine does all
// writes. While the output keeps up, a caller waits for its line, so that a crash loses none. Otherwise lines wait in
// memory, and those past a bound are dropped and counted (invariant 7 of ARCHITECTURE.md). The line with which the
// process ends is never dropped.
package logqueue
