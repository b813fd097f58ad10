// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package source gives a command the store that its user has named: that of a running member, of a data directory, or
// of a snapshot.
//
// Three types keep apart what the user says, what the command wants, and what the source turns out to be:
//
//   - Flags are what the user has typed (flags.go).
//   - Options are what a command passes to Flags.Open, which chooses the kind of source (open.go).
//   - Opened is the result: the versions of objects, their kind, and what else was learned while opening (opened.go).
//
// Each Kind has a type that reads its versions:
//
//   - Member: a runningMember asks keelson without a copy. The old versions of a running etcd come from a temporary
//     copy of its store (etcd_running.go).
//   - DataDir and SnapshotFile: a versions.Store reads the file of Flags.OpenStore.
//   - Location: replayed replays the part of the WAL archive that a query needs (replayed.go).
//   - EtcdWAL: a versions.Store reads a snapshot that package etcdwal has rolled forward (etcd_wal.go).
//   - Continued: for an undo, continued joins the files of an etcd to the running cluster (etcd_present.go).
//   - Service: a service.Source asks the history service. service.go chooses between that and the relay.
//
// Joined continues a source with an earlier one: a member with its backups (backups.go), and the WAL archive with its
// part before a gap (joined.go).
//
// # Files
//
// Flags.OpenStore (store.go) makes a SQLite file of a member, a data directory or a snapshot:
//
//   - A running member sends its store into a temporary file (download.go).
//   - A data directory is opened by datadir.Dir.OpenStopped. The writes that only its WAL has are applied to a copy
//     (stopped.go).
//   - A snapshot is found in its directory or S3 bucket (locations.go). Package archive fetches it, unpacks it and
//     compares it with its hash (snapshot.go). A restore compares it with the member's backups (member_backups.go).
//
// A file of etcd is then converted, and one of an older release upgraded. etcd's own file is checked first, and
// salvaged if it is corrupt (base.go).
//
// locations_fill.go takes the flags for S3 and for encryption from a member's settings.
//
// The package writes temporary files in a fsutil.Scratch, and removes them. Only what an undo saves of a running etcd
// stays (etcd_rescue.go), for at least a week (etcd_rescue_expiry.go).
//
// # KMS providers
//
// A value that kube-apiserver has encrypted with a KMS v2 provider contains its data key in encrypted form, and many
// values share one data key. kube-apiserver's own code takes the value apart (kms_plugin.go). The provider's plugin
// decrypts the data key (kms_request.go), and its answers and failures are remembered (kms_datakeys.go).
package source
