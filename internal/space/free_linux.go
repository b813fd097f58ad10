// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package space

import (
	"cmp"
	"syscall"
)

// blockBytes returns the unit of the counts of blocks. Bsize is the best size of a write, which may be much larger.
func blockBytes(s *syscall.Statfs_t) uint64 { return uint64(cmp.Or(s.Frsize, s.Bsize)) }
