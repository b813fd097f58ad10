// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package fsutil

import "os"

// writeBack does nothing: only Linux has such a call.
func writeBack(*os.File) error { return nil }
