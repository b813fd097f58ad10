// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package walarchive is the WAL archive: the committed entries of a cluster, stored beside its snapshots for
// point-in-time recovery. It has the format of the files, and reads them back in order. The server's shipper and
// keelsonctl share it.
//
// A timeline is one history of the WAL. Its id is random, and new at each restore and each forced new cluster. A
// snapshot names its timeline in its manifest. Committed entries are equal on all members, so any leader may store any
// of them, files may overlap, and no write to the backup location needs a condition.
//
// The files are in the directory or S3 prefix "log" of a backup location, which releases without this package never
// read. A name says all that is needed to plan a restore, also without the key of an encrypted file (name.go):
//
//	TIMELINE-FIRST-LAST-ORIGIN-BEFORE-AFTER-REVISION-TIME-SUM.log[.age]
//	TIMELINE-FIRST-LAST-ORIGIN-BEFORE-AFTER-REVISION-TIME-SUM.tar
//
// A .log file is a zstd stream of records (pack.go). A .tar file holds .log files that follow each other, unchanged: a
// member has no key to read them.
//
// The chain is a running hash over the entries from ORIGIN on. BEFORE and AFTER are its values at the two ends of a
// file. They do not depend on where files were cut. So a reader that computes the chain can check the name of every
// file that overlaps, without reading it, and notices two machines that have written different entries under one
// timeline. A chain begins anew only after a gap.
//
// A bucket with versions keeps a marker for each file that was removed, and a listing walks through them. So whoever
// lists periodically lists a range of names: Log.After, and a Surveyor (survey.go). Contents tell what can be restored:
// Periods for programs, and Spans for people.
//
// # When a file is deleted
//
//   - A small file of the archive: when a merged file that was just read back has it (runs.go).
//   - Any file of the archive: when a snapshot after it is older than the Retention, and was read back (keeper.go).
//     The last file of the cluster's timeline stays.
//   - The archive of an earlier timeline: when the cluster that took over from it has run for the Retention. After a
//     split brain, or if nothing shows that the two are related, it stays until "snapshot prune --drop-log".
//   - A snapshot: when archive.Policy does not keep it, the WAL archive does not need it (Retention.Needs), and a newer
//     one of the same cluster and store was read back (archive.Prune). The other side of a split brain does
//     not count, nor the last snapshot of an earlier timeline.
//
// What always holds:
//   - Each point in time within the retention stays restorable, wherever a Keeper or the pruning of snapshots is
//     interrupted.
//   - No entry of a file is passed on before the file's bytes are compared with SUM.
//   - Read passes each index once, in order, without a hole, or ends with an error.
//   - Memory is bounded by one .log file. A large one is held only after its SUM and its head were checked (load.go).
package walarchive
