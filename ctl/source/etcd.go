// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"github.com/spf13/pflag"

	"keelson.io/keelson/ctl/cli"
)

// Etcd reads the old versions of an etcd, which keeps no history: from a copy of its store, or from a snapshot and its
// WAL.
type Etcd struct {
	// Undo is set by undelete and revert, before Flags.Open.
	Undo *Undo
	// OnlyPresent says that the command needs no old version, so a search for names is not worth a snapshot.
	OnlyPresent bool

	env            *cli.Env
	flags          *Flags
	wal            *pflag.Flag // nil if the command has none
	allowUnchecked bool
	wasRead        bool    // old versions were read from a running etcd, or from its WAL
	rescued        *rescue // once an undo has tried to save the files
}

// Undo says what undelete and revert need of the files of an etcd.
type Undo struct {
	// NeedsPresent refuses files without the running etcd.
	NeedsPresent bool
	// OtherCluster says that the running etcd may have another history.
	OtherCluster bool
	// Partial accepts a WAL whose end can't be read, or is out of step.
	Partial bool
}

func (e *Etcd) addFlags(f *pflag.FlagSet) {
	f.String("etcd-wal", "", "Roll --snapshot forward with etcd's WAL. `DIR` is a WAL directory or a data directory, and may be in use.")
	e.wal = f.Lookup("etcd-wal")
	AddAllowUnchecked(f, &e.allowUnchecked)
}

// AddAllowUnchecked adds a flag of the commands with --etcd-wal.
func AddAllowUnchecked(f *pflag.FlagSet, allow *bool) {
	f.BoolVar(allow, "allow-unchecked", false, "Continue past the last confirmed revision if the replay of --etcd-wal diverges from the "+
		"revisions in the WAL. Also accept a bbolt file that fails its check.")
}

// HasWAL says whether --etcd-wal is given.
func (e *Etcd) HasWAL() bool { return e.wal != nil && e.wal.Changed }
