// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package fsutil

import "os"

// WriteBack does nothing: only Linux has such a call.
func WriteBack(*os.File, int64) error { return nil }
