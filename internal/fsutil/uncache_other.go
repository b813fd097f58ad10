// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package fsutil

import "os"

// Uncache does nothing: there is no call that all these systems have.
func Uncache(*os.File) {}
