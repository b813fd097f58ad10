// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/internal/space"
)

// Flags say where a command reads: from a running member, a data directory or a snapshot.
type Flags struct {
	env                        *cli.Env
	s3                         *Locations
	dataDir, Snapshot, TempDir string
	walDir                     string
	encryptionConfigs          []string

	// These are the flags of AddTimeline.
	timeline       archive.ID
	etcdWAL        *pflag.Flag // nil if the command has none
	allowUnchecked bool
}

// AddFlags gives a command the flags that say where it reads, and declares what the command needs for that.
func (o *Flags) AddFlags(a *cli.Env, cmd *cobra.Command) {
	o.env = a
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&o.dataDir, "data-dir", "", "Read the data directory of a stopped member.")
	f.StringVar(&o.walDir, "wal-dir", "", "WAL directory that belongs to --data-dir, if the member was started with --wal-dir.")
	f.StringVar(&o.Snapshot, "snapshot", "", "Read a snapshot: FILE, LOCATION/NAME or LOCATION/latest.")
	dataDir, snapshot := f.Lookup("data-dir"), f.Lookup("snapshot")
	f.StringArrayVar(&o.encryptionConfigs, "encryption-config", nil, "Decrypt objects with the keys in `FILE`, which is "+
		"kube-apiserver's --encryption-provider-config. For a KMS v2 provider, run the command on the plugin's node. Repeat the flag to add old keys.")
	o.env.Connection.AddFlags(f)
	o.env.Connection.AddEndpoints(f)
	o.s3 = AddS3Flags(a, f)
	AddTempDir(cmd, &o.TempDir)

	// The settings never fill --data-dir, because here it means a member that does not run.
	needs := a.Needs(cmd)
	needs.Member = func() bool { return !dataDir.Changed && !snapshot.Changed }
	needs.Backups = o.s3
	needs.LocationFlags = append(needs.LocationFlags, &o.Snapshot)
	needs.OnlyAPI = true
}

// AddTimeline is for the commands that call Open, which can read any point in time of a backup location.
func (o *Flags) AddTimeline(cmd *cobra.Command) {
	cmd.Flags().Lookup("snapshot").Usage = "Read a snapshot (FILE, LOCATION/NAME or LOCATION/latest), or any point in time in the WAL archive of a backup LOCATION."
	cmd.Flags().TextVar(&o.timeline, "timeline", archive.ID(0), "`ID` of the timeline to read, if several timelines in the backup "+
		"location cover the point in time.")
	cmd.Flags().String("etcd-wal", "", "Roll --snapshot forward with etcd's WAL. "+
		"`DIR` is a WAL directory or a data directory, and may be in use.")
	o.etcdWAL = cmd.Flags().Lookup("etcd-wal")
	AddAllowUnchecked(cmd.Flags(), &o.allowUnchecked)
}

// AddAllowUnchecked adds a flag of the commands with --etcd-wal.
func AddAllowUnchecked(f *pflag.FlagSet, allow *bool) {
	f.BoolVar(allow, "allow-unchecked", false, "Continue past the last confirmed revision if the replay of --etcd-wal diverges from the "+
		"revisions in the WAL. Also accept a bbolt file that fails its check.")
}

func (o *Flags) hasEtcdWAL() bool { return o.etcdWAL != nil && o.etcdWAL.Changed }

// dropUnusedWALDir warns of a --wal-dir that has no effect. It empties the flag, so that neither this command nor one
// that it prints for the user warns again.
func (o *Flags) dropUnusedWALDir() {
	if o.walDir == "" || o.Snapshot == "" {
		return
	}
	o.walDir = ""
	text := "--wal-dir is ignored with --snapshot, because it only applies to --data-dir"
	if o.etcdWAL != nil && !o.hasEtcdWAL() {
		text += ". To roll the snapshot forward, pass --etcd-wal"
	}
	o.env.Warn(text)
}

// AddTempDir adds the flag of commands that need room for a database file.
func AddTempDir(cmd *cobra.Command, dir *string) {
	cmd.Flags().StringVar(dir, "temp-dir", fsutil.TempDir(),
		"Directory for temporary files, which are as large as the store. Default: $TMPDIR, or /tmp, or /var/tmp if /tmp is in memory.")
	cmd.Flag("temp-dir").DefValue = "" // the help and the man page are the same on each machine
}

var errUseTempDir = errors.New("pass a directory with more space as --temp-dir")

// SpaceError adds to an error of a command with --temp-dir what to do if the disk is full, unless the error says it.
func SpaceError(err error) error {
	diskFull := space.IsFull(err) || errors.Is(err, archive.ErrNoSpace)
	if diskFull && !errors.Is(err, errUseTempDir) {
		return fmt.Errorf("%w. If the disk is too small for the temporary files, %w", err, errUseTempDir)
	}
	return err
}
