// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package archive keeps snapshots of a cluster in a folder or an S3 bucket: it stores, lists, verifies, fetches and
// prunes them. The server's schedule and the operator's tool share it.
//
// The package's input is a database file that nothing writes any more: the keelson database of a sqlstore.Snapshot, or
// an etcd backend file as Maintenance.Snapshot sends it. AppendStore takes a running store instead, and describes its
// rows while it stores them (stream.go).
//
// A Place is a folder or a bucket (its Backend), with the keys for encryption. A snapshot in it is two objects whose
// names differ in the suffix: the data and a manifest, which is JSON (Manifest). There is no other index.
//
//	20261218T155150Z-cdf818194e3a8c32-9f3a01bc.db       an etcd snapshot with its SHA-256, as of etcdctl snapshot save
//	20261218T155150Z-cdf818194e3a8c32-9f3a01bc.db.zst   or a keelson database, compressed by zstd
//	20261218T155150Z-cdf818194e3a8c32-9f3a01bc.json     the manifest of either
//
// Location.Open returns a Place. Append stores a file in it, if its store continues the snapshots that are there
// (lineage.go). List and ReadManifest find snapshots, Manifest.Database and Fetch read them back, and Remove and Prune
// remove them. Scan reads the rows of a database file. The names of objects and the fields of a manifest are stored
// data, so they are stable: the snapshots of several releases meet in one place.
//
// Find and Source.Open read a snapshot as people have it: under any name, compressed or not, with or without a
// manifest. File.Verify checks it.
//
// A place that was opened with recipients encrypts the data by age, under the same names (encrypt.go). Size and SHA-256
// are those of the encrypted bytes, and the manifest is plain: only reading the rows takes a private key.
//
// Invariants:
//
//   - An object has its name only when it is complete.
//   - A manifest is written only after the data was read back and its SHA-256 was that of the bytes sent. On Linux,
//     a folder's data is read back from the disk, and not from the page cache.
//   - Prune removes only manifests and the data that they name, and nothing unless a snapshot that supersedes them has
//     been read back.
//   - An archive unpacks to little more than the header of its database states, and never fills a disk.
//   - Memory is bounded: one part of an upload (partBytes), zstd's window, and 20 to 40 bytes for each key of the
//     store.
//   - Credentials and private keys are in no manifest, error or log. A manifest has no key or value of the store.
//
// # The keys of age
//
// agekeys.go reads the keys of age (https://age-encryption.org) as people save and type them: with any line ends,
// blanks, quotes, comments and a byte order mark. The parsers of filippo.io/age take only what age-keygen writes, and
// their errors may quote a key. A line that is not understood is an error, because to skip it could drop a recipient.
package archive
