// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package snapshot has the commands that save, list, check, compare, prune, restore and rehearse backups. It reads
// flags and prints results; the packages in backup do the work.
package snapshot
