// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/space"
)

// Flags say where a command reads: from a running member, a data directory or a snapshot.
type Flags struct {
	env                        *cli.Env
	s3                         *Locations
	dataDir, Snapshot, TempDir string
	walDir, encryptionConfig   string
	timeline                   archive.ID
	fallback                   *pflag.Flag      // nil if the command has none
	keys                       *manifest.Keys   // read at the first Open, because the file may be a pipe
	member                     *versions.Member // if one was opened

	// HasWALArchive says that the open source is a backup location with a WAL archive.
	HasWALArchive bool
}

// AddFlags gives a command the flags that say where it reads.
func (o *Flags) AddFlags(a *cli.Env, cmd *cobra.Command) {
	o.env = a
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&o.dataDir, "data-dir", "", "Read the data directory of a stopped member.")
	f.StringVar(&o.walDir, "wal-dir", "", "WAL directory of --data-dir, if the member has --wal-dir.")
	f.StringVar(&o.Snapshot, "snapshot", "", "Read a snapshot: FILE, LOCATION/NAME or LOCATION/latest.")
	f.StringVar(&o.encryptionConfig, "encryption-config", "", "Decrypt with the keys in kube-apiserver's --encryption-provider-config.")
	o.env.Connection.AddFlags(f)
	o.env.Connection.AddEndpoints(f)
	o.s3 = AddS3Flags(a, f)
	AddTempDir(cmd, &o.TempDir)
}

// AddTimeline is for the commands that call Open, which can read any point in time of a backup location.
func (o *Flags) AddTimeline(cmd *cobra.Command) {
	cmd.Flags().Lookup("snapshot").Usage = "Read a snapshot (FILE, LOCATION/NAME or LOCATION/latest), or any point in time in the WAL archive of a backup LOCATION."
	cmd.Flags().TextVar(&o.timeline, "timeline", archive.ID(0), "The timeline `ID` in a backup location, if several cover the point in time.")
	o.fallback = cmd.Flags().Lookup("fallback")
}

// IsRunning says whether the source is a member that runs, and so goes on compacting.
func (o *Flags) IsRunning() bool { return o.dataDir == "" && o.Snapshot == "" }

// AddTempDir adds the flag of commands that need room for a database file.
func AddTempDir(cmd *cobra.Command, dir *string) {
	cmd.Flags().StringVar(dir, "temp-dir", os.TempDir(), "Directory for temporary files, which are as large as the store.")
}

var errUseTempDir = errors.New("use --temp-dir to name a directory with more space")

// SpaceError adds to an error of a command with --temp-dir what to do if the disk is full, unless the error says it.
func SpaceError(err error) error {
	diskFull := space.IsFull(err) || errors.Is(err, archive.ErrNoSpace)
	if diskFull && !errors.Is(err, errUseTempDir) {
		return fmt.Errorf("%w: %w", err, errUseTempDir)
	}
	return err
}
