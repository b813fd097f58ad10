// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package snapshot has the commands that save, list, check, compare, prune and restore snapshots. Package archive
// keeps them.
//
// Allowed imports: the shared packages of keelsonctl, and no other package of commands.
package snapshot
