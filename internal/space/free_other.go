// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package space

import "syscall"

// blockBytes returns the unit of the counts of blocks.
func blockBytes(s *syscall.Statfs_t) uint64 { return uint64(s.Bsize) }
