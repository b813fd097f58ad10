// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package harness builds the binaries for tests and runs them as real processes: keelson from this repository, etcd and
// its tools from their Go modules. A test needs only a Go toolchain, and git for the previous release.
//
// Only test packages import this package, and it imports no package of the server. It controls a server by its command
// line only. It also makes values that share bases in the store, and values that don't, and gives a cluster a past
// (Age).
//
// Of keelson's releases, it builds only PreviousRelease. A test that needs the data of an earlier one reads its
// Recording.
//
// There are two tiers of tests. With -short, a test is skipped if it calls Long, or needs a program of the previous
// release or of an earlier etcd.
//
// Guarantees:
//
//   - A binary is built once for each test process, in a cache that all test processes of one checkout share under a
//     file lock. The binaries that a package gives to Main are built before its first test. For the quick and the
//     integration tier, make builds the usual binaries once for all packages.
//   - A server's ports are reserved against all other test processes, and are outside of the kernel's ephemeral range.
//     A killed server therefore finds its ports free when it restarts.
//   - keelson runs without a temporary directory, as in its container.
//   - Every server ends with its test, even if the test process is killed.
//   - A test fails if its server exits unexpectedly or reports a data race. With every failure, the end of the server's
//     log is printed.
//
// Environment: KEELSON_RACE=1 builds keelson with the race detector. KEELSON_TEST_CACHE is the cache directory
// (default: below the system's temporary directory). KEELSON_TEST_PROGRAMS is the directory with the binaries
// that make has built.
package harness
