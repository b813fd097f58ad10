// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package past keeps the versions of Kubernetes' objects that compactions remove from the store, so that people can ask
// for them later. etcd's API never returns them.
//
// A compaction passes the versions to a Run, in the order of their keys. The run packs neighbours into a block,
// compresses it, and writes it to a SQLite file of its own. The file is separate so that the store does not depend on
// it: if the file is damaged or the disk is full, the member deletes it and continues.
//
// Every write of a Secret also leaves a stub: its key, revisions and time, without its content. Stubs are kept for the
// general age of Retention, and count toward its size. They have tables of their own, which older releases do not read.
//
// What always holds:
//   - A version is in the file before the compaction deletes it from the store. After a crash it may be in both, and in
//     two runs.
//   - A key's versions in one run are newer than those in earlier runs.
//   - Oldest names a revision from which on no version is missing, and Named one from which on no write is.
//   - For lack of space, namespaces, CRDs and PersistentVolumes never lose a version before the other resources do.
//   - The file has the id of its store, so that the file of another store is never mistaken for it. A store that is
//     replaced by a snapshot from another member gets that member's id, which the file then takes over.
//
// The versions are deleted:
//   - from the oldest on, during each compaction, as far as Retention says (prune.go). If the history is full, a
//     resource that takes more than half of it loses its versions first (ledger.go). A jump of the clock ages them only
//     a little (jump.go);
//   - all of Secrets, at a start with a Retention that keeps none of them;
//   - all at once if the disk is almost full (GiveWay; package space has the thresholds);
//   - all at once if the file is damaged, is that of another store, or is ahead of a store that was restored;
//   - at a start with a Retention that keeps nothing, and when the directory goes back to etcd or is taken over again.
//
// state.go names the states of a Store. The file is bounded by Retention. Memory is bounded by the size of one block
// and of one version. During a compaction, each resource also takes about 50 bytes for each compaction in the file.
package past
