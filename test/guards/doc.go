// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package guards has the tests that compare the checkout with earlier releases, which harness.FirstRelease and
// harness.LastRelease name:
//
//   - The exported Go API of the last release is still there (api_test.go).
//   - What a release has stored opens whole: its data directories, its history of objects and its snapshots. Members
//     can be upgraded one by one, and can go back to the last release (data_test.go).
//   - The last release does no harm to newer backups in its place (storedlog_test.go, prune_test.go).
//   - golangci-lint finds nothing in the files that are new since the last release (lint_test.go).
//
// The tests need the repository's history. KEELSON_GOLANGCI_LINT may name a golangci-lint of the pinned version;
// without it, the go command builds one.
//
// The package consists of tests. It may import test/harness and etcd's client.
package guards
