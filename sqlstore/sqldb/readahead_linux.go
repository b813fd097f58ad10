// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import "golang.org/x/sys/unix"

// willNeed has the kernel begin to read a part of a file. It ignores errors, because the advice changes no content.
func willNeed(fd int, from, size int64) { _ = unix.Fadvise(fd, from, size, unix.FADV_WILLNEED) }
