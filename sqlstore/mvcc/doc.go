// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package mvcc is the keyspace in memory: keys with their versions, the views that readers use, and the cache of
// values.
//
// Place on the request's path: sqlstore applies writes by making versions and entries, and publishes a View after each
// batch. Reads, and package watch for events, use them.
//
// Invariants:
//
//   - An Entry and a View never change. Any number of goroutines reads them without a lock.
//   - Only the value of a published Version comes and goes: Cache evicts values that SQLite has, too (invariant 7). A
//     reader keeps the bytes that it holds.
package mvcc
