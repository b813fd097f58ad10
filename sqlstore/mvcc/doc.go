// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package mvcc is the keyspace in memory: keys with their writes, the views that readers use, and the cache of values.
//
// Place on the request's path: sqlstore applies a write by setting the key's Entry in the Tree and adding the value to
// the Cache. It publishes a View after each batch. Reads, and package watch for events, use the View and the Cache.
//
// The Tree stores no Entry. It packs a key's last write into a few bytes beside the key, and decodes an Entry for each
// reader. Only a key that was written again since the last compaction has an object on the heap, for its earlier
// writes. The Tree knows nothing of values: the Cache finds a value by the number of its row.
//
// Invariants:
//
//   - A View never changes. Any number of goroutines reads it without a lock.
//   - The Cache has every value that SQLite has not committed. So a reader that misses a value finds it in SQLite,
//     unless a compaction or a restore has removed the row.
//   - The other values in the Cache are bounded (invariant 7). A reader keeps the bytes that it holds.
package mvcc
