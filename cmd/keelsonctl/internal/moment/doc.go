// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package moment reads a moment as people type it: a time, an age or a revision.
//
// Allowed imports: the shared packages of keelsonctl, and no command.
package moment
