// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package guards has the tests that compare the checkout with the releases that package harness names:
//
//   - The exported Go API of all releases but the first is still there (api_test.go, listing_test.go).
//   - No exported name is new by accident: testdata/new-names.txt must list it (newnames_test.go).
//   - What a release has stored opens whole: data directories, the history of objects, snapshots, a WAL archive and a
//     standby (recorded_test.go). So do timelines, receipts and keelson.served (succession_test.go), the records
//     of service and keelson.rivals (service_test.go), the checksums of rows (checksums_test.go), keelson.backups
//     (backups_test.go), and spare snapshots (spare_test.go). The record of a takeover needs systemd, so test/node has
//     its guard.
//   - Members can be upgraded one by one, and can be downgraded to each release but the first (data_test.go).
//   - A history that a noisy resource has overflowed gives the answers that it gave to its release (crowded_test.go).
//   - The second release does no harm to newer backups in its backup location (walarchive_test.go, prune_test.go).
//   - golangci-lint finds nothing in the files that are new since the second release (lint_test.go).
//
// With -short, the tests build no release and no linter, and need no git. They read the API and the data from testdata,
// which "make record" writes (record_test.go). The others need the repository's history.
//
// KEELSON_GOLANGCI_LINT may name a golangci-lint of the pinned version. Without it, micromamba installs one, or the go
// command builds one.
package guards
