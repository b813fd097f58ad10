// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package guards has the tests that compare the checkout with keelson's releases:
//
//   - What any release has stored opens whole (releases_test.go lists them): data directories, the history of objects,
//     snapshots, a WAL archive and a standby (recorded_test.go). So do timelines, receipts and keelson.served
//     (succession_test.go), the records of service and keelson.rivals (service_test.go), the checksums of rows
//     (checksums_test.go), keelson.backups (backups_test.go), spare snapshots (spare_test.go), and a history that a
//     noisy resource has overflowed (crowded_test.go). The record of a takeover needs systemd, so test/node has its
//     guard.
//   - Three members can be upgraded one by one from the previous release while a client writes, and can be downgraded
//     to it in the same way (upgrade_test.go).
//   - golangci-lint finds nothing in the files that are new since the commit 71c6e10 (lint_test.go).
//
// The data of each release is a recording in testdata, so only the previous release is ever built. After a release, set
// harness.PreviousRelease to its commit, add the commit to releases_test.go, and run "make record" (record_test.go).
// The earlier recordings can't be made again, so never change them.
//
// "make test" opens one store and one backup of each format (formats_test.go), and "make test-integration" opens all
// recordings. Neither needs git for that. The tests that build the previous release need the repository's history.
//
// KEELSON_GOLANGCI_LINT may name a golangci-lint of the pinned version. Without it, the go command builds one.
package guards
