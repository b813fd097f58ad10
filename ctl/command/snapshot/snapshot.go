// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"github.com/spf13/cobra"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/source"
)

// app has the steps of the command.
type app struct{ *cli.Env }

// NewCommand returns the command snapshot.
func NewCommand(env *cli.Env) *cobra.Command {
	a := &app{env}
	cmd := &cobra.Command{
		Use:   "snapshot",
		Short: "Save, list, verify and restore backups",
		Long: `A backup is a snapshot, and the WAL archive that continues it if WAL archiving is on.

LOCATION is a backup location: a directory, or an S3 bucket and prefix as s3://BUCKET/PREFIX.

SNAPSHOT is one of:
  LOCATION/NAME     a name that "snapshot ls LOCATION" prints
  LOCATION/latest   the newest snapshot of the latest cluster; "restore" replays the WAL archive
  FILE              a file or an S3 object from "etcdctl snapshot save" or VACUUM INTO,
                    also compressed by gzip, zstd or zip

On a member's machine, "ls", "rehearse", "restore" and "promote" can take LOCATION from the
member's settings (see --settings). The other commands always need their argument.

S3 credentials come from --s3-credentials-file, --s3-role, or the environment variables
AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Without these, the member's own credentials are used
for its own bucket. See docs/backup.md.`,
	}
	if env.IsPlugin { // the texts above describe subcommands that the plugin lacks
		cmd.Short = "Save a snapshot on this machine"
		cmd.Long = ""
	}
	p := source.AddS3Flags(a.Env, cmd.PersistentFlags())
	a.Needs(cmd).Backups = p
	cmd.AddCommand(a.snapshotSave(p), a.snapshotList(p), a.snapshotStatus(p), a.snapshotVerify(p), a.snapshotDiff(p),
		a.snapshotPrune(p), a.snapshotRestore(p), a.snapshotRehearse(p), a.snapshotPromote(p), a.snapshotConfirm())
	return cmd
}
