// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package replay applies raft's entries to a store while no member runs on it. It is the one offline replay: package
// restore feeds it from the WAL archive, and package datadir from the WAL of a stopped member (wal.go). The caller
// says which entries are applied, and checks the result.
//
// Place on the request's path: none.
//
// What always holds:
//   - The entries have the same effect as on a member (invariant 2 of ARCHITECTURE.md). No lease expires by itself.
//   - A full or failing disk ends the replay with its error. A member would wait for the disk.
//   - So does an error after which a member would go on, such as a failed compaction, unless the caller opts out.
//   - The first such error is final. The methods return it in place of the errors that follow from it.
//   - Memory is that of the store, one batch of entries, and the versions by which compactions lag behind.
package replay
