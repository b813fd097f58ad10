// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package memory finds out how much memory a process may take, divides it among the parts of a member that have a
// bound, and sets how often Go's garbage collector runs.
//
// The server calls this package once at its start, and keelsonctl reads limits with it.
//
// The keys of the store have no bound, because all of them must be in memory. The bounds of the other parts together
// are less than two thirds of the budget, and most of the time these parts are far below their bounds.
package memory
