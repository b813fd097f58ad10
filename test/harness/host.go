// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package harness

import (
	"context"
	"os/exec"
)

// Command returns a command that runs on the host. Its mounts are its own, and end with it.
func (h *Host) Command(ctx context.Context, command ...string) *exec.Cmd {
	line := h.command(command)
	return exec.CommandContext(ctx, line[0], line[1:]...)
}
