// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package index is a compact ordered map from keys to items. It counts the live items of any range in O(log n) and
// makes snapshots in O(1).
//
// # Place on the request's path
//
// Package mvcc keeps one Tree from every key to its writes. Apply, its only writer, changes the tree and publishes a
// snapshot with each batch. Ranges, counts and watch catch-up read the newest snapshot from any number of goroutines,
// without a lock and without blocking apply.
//
// # How it works
//
// The tree is a B+tree. An inner node holds a lower bound and a pointer for each child, and the child holds its number
// of live items.
//
// A leaf packs the keys and data of its items into one array of records (records.go). Neighbouring keys of Kubernetes
// differ only in their last bytes, so a record has only the part of its key that differs from the key before. An item
// therefore needs no object on the heap, and the garbage collector scans nothing but the item's ref.
//
// An array of records never changes: a write to a leaf creates a new array. A key may be as large as a request, so a
// leaf is also split when its records exceed maxBytes. Otherwise each write would copy dozens of such keys.
//
// Every node carries the generation of the tree that created it. Snapshot gives the current nodes to the snapshot by
// raising the tree's generation. From then on, the writer copies a node of an older generation before it changes it.
// The first write after a snapshot copies at most one path, and later writes copy fewer nodes. A copied inner node
// shares its bounds with the original until its children are split or merged.
//
// An item is Live or Dead. A dead item is a key whose newest revision is a tombstone. It stays in the map because its
// history may be read until it is compacted, but it is not counted.
//
// # Guarantees
//
//   - A snapshot never changes (invariant 6 depends on this: a read sees one state).
//   - Count over any range equals the number of live items that Ascend visits in it.
//   - All leaves are at the same depth. Every node but the root has between minItems and maxItems items, except that
//     long keys can leave a leaf with as few as one. No call costs more than O(log n) plus the items that it visits.
//   - The tree depends on the calls alone: no clock, no randomness (invariant 2).
package index
