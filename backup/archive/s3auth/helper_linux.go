// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package s3auth

import "syscall"

// helperAttributes give a helper a process group of its own, and end it when this process is killed.
func helperAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
