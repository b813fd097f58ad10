// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"keelson.io/keelson/ctl/connect"
	"keelson.io/keelson/ctl/service"
	"keelson.io/keelson/ctl/settings"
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
	// HistoryService is set if the command may read from the history service.
	HistoryService *service.Route
	Output         Format
	// IsPlugin says that kubectl has started the program.
	IsPlugin bool
	// Settings are those of the member from which the command's flags were filled, or nil.
	Settings *settings.Member
	// Backups returns the backup location of this machine's member, and fills the flags that reach it. It is for a
	// command with Needs.Backups that finds out late that it would fail without them. The location is empty if none is
	// known.
	Backups func() (string, error)
	// FindMember fills the connection from this machine's settings if no server answers without. It is for a command
	// that reads files, and also asks a member if one runs.
	FindMember func(context.Context)
	// LocalWAL returns the WAL directory or the data directory in the settings of this machine's member.
	LocalWAL func() (string, error)
	// LocalSettings returns the settings of this machine's member, or nil. It is for a command that can do without.
	LocalSettings func() *settings.Member

	needs map[*cobra.Command]*Needs
}

// Warn prints a warning. A command does not fail because nobody reads it.
func (a *Env) Warn(text string) { _, _ = fmt.Fprintln(a.Err, "warning:", text) }
