// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package undo has the commands that undo a mistake: undelete and revert.
//
// Allowed imports: the shared packages of keelsonctl, and no other package of commands.
package undo
