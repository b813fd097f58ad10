// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package fsutil

import (
	"os"

	"golang.org/x/sys/unix"
)

// Uncache drops from the page cache what the disk already has of a file, so that the next read comes from the disk. It
// ignores errors, because the advice changes no content.
func Uncache(f *os.File) { _ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) }
