// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package fsutil has the procedures for files that several packages need: syncs, locks, and temporary directories.
//
// A store on disk has Secrets in plain text. keelsonctl writes one in three cases only:
//
//   - Into a Scratch below --temp-dir, for all that it only reads or tries: a download, a decrypted snapshot, a
//     replay, a dry run, a rehearsal, a copy of a stopped member. The command removes it. If the command is killed,
//     the next Scratch in the same directory does.
//   - Into the --data-dir that it was told to make. A killed restore leaves the directory "unfinished" there, which the
//     next one replaces. A standby erases deleted Secrets as a member does.
//   - Where the user asks for a copy: "snapshot save", and the copy of a member that "recover" keeps.
//
// Long results of queries go to files without a name, which end with the process.
package fsutil
