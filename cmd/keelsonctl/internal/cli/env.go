// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"io"

	"keelson.io/keelson/cmd/keelsonctl/internal/connect"
)

// Streams are where a command reads and writes.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer
}

// Env is what the commands share.
type Env struct {
	Streams
	Connection connect.Connection
	Output     Format
}

// Warn prints a warning. A command does not fail because nobody reads it.
func (a *Env) Warn(text string) { _, _ = fmt.Fprintln(a.Err, "warning:", text) }
