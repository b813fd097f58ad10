// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package source gives a command the store that its user has named: that of a running member, of a data directory, or
// of a snapshot.
//
// Flags.OpenStore (store.go) makes a SQLite file of any of them:
//
//   - A running member sends its store into a temporary file (download.go).
//   - A data directory is opened by datadir.Dir.OpenStopped. The writes that only its WAL has are applied to a copy
//     (stopped.go).
//   - A snapshot is found in its directory or S3 bucket (locations.go). Package archive fetches it, unpacks it and
//     compares it with its hash (snapshot.go). A restore compares it with the member's backups (member_backups.go).
//
// A file of etcd is then converted, and one of an older release upgraded. Flags.Open (open.go) returns the versions of
// objects instead, and asks a running member for them without a copy. In a backup location, it replays the part of the
// WAL archive that a query needs (replayed.go). Joined continues a source with an earlier one: a member with its
// backups, and the WAL archive with its part before a gap (joined.go).
//
// Etcd has what only an etcd needs. The old versions of a running one come from a copy of its store (etcd_running.go).
// With --etcd-wal, package etcdwal rolls a snapshot forward (etcd_wal.go), and for an undo the running etcd continues
// the result (etcd_present.go). etcd's own file is checked first, and salvaged if it is corrupt (base.go).
//
// locations_fill.go takes the flags for S3 and for encryption from a member's settings.
//
// The package writes temporary files in a fsutil.Scratch, and removes them. Only what an undo saves of a running etcd
// stays (etcd_rescue.go).
//
// # KMS providers
//
// A value that kube-apiserver has encrypted with a KMS v2 provider contains its data key in encrypted form, and many
// values share one data key. kube-apiserver's own code takes the value apart (kms_plugin.go). The provider's plugin
// decrypts the data key (kms_request.go), and its answers and failures are remembered (kms_datakeys.go).
package source
