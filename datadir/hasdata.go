// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"io/fs"
	"os"
)

// HasData says whether the directory has a store or a WAL. A member that is about to join has only a WAL.
func (d Dir) HasData() bool {
	segments, _ := fs.Glob(os.DirFS(d.WAL), "*.wal") // the pattern is valid
	_, storeErr := os.Stat(d.Store())
	_, backendErr := os.Stat(d.Backend())
	return len(segments) > 0 || storeErr == nil || backendErr == nil
}
