// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Command runner runs the binaries of the quick tests for the Makefile. "go test -exec" calls its first two commands.
//
//	runner watch BINARY ARGS...       runs the tests of a package, and names the tests that hang
//	runner keep DIR BINARY ARGS...    saves the binary with its arguments in DIR, and runs nothing
//	runner stress [FLAGS] DIR         repeats the binaries in DIR under load, to find flaky tests
//
// Go's own -timeout limits a whole package. It must allow for hundreds of tests on a slow machine, so it would report a
// hang very late. watch limits the time in which no test of the package begins or ends.
//
// Go's own -count repeats the tests in one process and in one order, and each further "go test" would link all
// binaries again. stress starts a new process for each run, with a new order and the next of 1, 2 and 8 processors.
// The servers that a test starts inherit that number.
package main
