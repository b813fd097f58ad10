// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"

	"github.com/spf13/cobra"
)

func (a *app) snapshotCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "snapshot",
		Short: "Save, check, compare and restore snapshots",
		Long: `Save, check, compare and restore snapshots.

PLACE is a directory, or a folder of an S3 bucket as s3://BUCKET/FOLDER.
SNAPSHOT is one of:
  PLACE/NAME     a name that "snapshot ls PLACE" prints
  PLACE/latest   the newest snapshot in a place, unless the choice is ambiguous
  FILE           a file or an S3 object from "etcdctl snapshot save" or VACUUM INTO,
                 also compressed by gzip, zstd or zip

The credentials for S3 are those of --s3-credentials-file, or else the variables
AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.`,
	}
	p := addS3Flags(cmd.PersistentFlags())
	cmd.AddCommand(a.snapshotSave(p), a.snapshotList(p), a.snapshotStatus(p), a.snapshotVerify(p), a.snapshotDiff(p),
		a.snapshotPrune(p), a.snapshotRestore(p))
	return cmd
}

// addTempDir adds the flag of commands that need room for a database file.
func addTempDir(cmd *cobra.Command, dir *string) {
	cmd.Flags().StringVar(dir, "temp-dir", os.TempDir(), "Directory for temporary files, which are as large as the store.")
}
