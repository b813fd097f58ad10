// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package s3auth

import "syscall"

// helperAttributes give a helper a process group of its own.
func helperAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
