// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"github.com/spf13/cobra"

	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/internal/source"
)

// app has the steps of the command.
type app struct{ *cli.Env }

// NewCommand returns the command snapshot.
func NewCommand(env *cli.Env) *cobra.Command {
	a := &app{env}
	cmd := &cobra.Command{
		Use:   "snapshot",
		Short: "Save, check, compare and restore snapshots",
		Long: `Save, check, compare and restore snapshots.

PLACE is a backup location: a directory, or a folder of an S3 bucket as s3://BUCKET/FOLDER.
SNAPSHOT is one of:
  PLACE/NAME     a name that "snapshot ls PLACE" prints
  PLACE/latest   the newest snapshot of the latest cluster; "restore" adds the stored log
  FILE           a file or an S3 object from "etcdctl snapshot save" or VACUUM INTO,
                 also compressed by gzip, zstd or zip

The credentials for S3 are those of --s3-credentials-file, or else the variables
AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. On a member's machine, a PLACE that is left
out and the credentials come from its settings: see --settings.`,
	}
	p := source.AddS3Flags(a.Env, cmd.PersistentFlags())
	cmd.AddCommand(a.snapshotSave(p), a.snapshotList(p), a.snapshotStatus(p), a.snapshotVerify(p), a.snapshotDiff(p),
		a.snapshotPrune(p), a.snapshotRestore(p), a.snapshotRehearse(p), a.snapshotPromote(p))
	return cmd
}
