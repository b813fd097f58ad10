// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"io"
	"os/signal"
	"syscall"
)

// SurviveHangup lets the command go on without its terminal, and without the reader of its output. An SSH connection
// may break just because the command stops the control plane. The programs that it starts ignore SIGHUP, too.
func (a *Env) SurviveHangup() {
	signal.Ignore(syscall.SIGHUP)
	if p, isPipe := a.Out.(*pipe); isPipe {
		p.end = func(error) {}
	}
	a.Out = lossyWriter{a.Out}
}

// lossyWriter drops what nobody can read.
type lossyWriter struct{ out io.Writer }

// Write implements io.Writer.
func (o lossyWriter) Write(data []byte) (int, error) {
	written, err := o.out.Write(data)
	if errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.EIO) {
		return len(data), nil
	}
	return written, err
}
