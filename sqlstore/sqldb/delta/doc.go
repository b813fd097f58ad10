// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package delta describes a value by its difference from a similar one, the base.
//
// # Format
//
// A difference has two parts: the bytes that the base lacks, and a JSON array of pieces such as [[0,120],[10490,17]].
// A piece is an offset and a length in the base followed by those bytes, and lies in one of the two. The value is the
// pieces one after the other. The format is plain so that a view can decode it in any SQLite shell, without an
// extension. That rules out the dictionaries of zstd and S2.
//
// # Erased bytes
//
// A base outlives the value that it was made from, but that value's own bytes must not. Use finds the bytes that no
// piece refers to, and overwrites them with Erased. Diff never refers to a byte with this value. So a copy of a base
// that was read before an erasure still decodes every later difference, and no cache has to be told.
package delta
