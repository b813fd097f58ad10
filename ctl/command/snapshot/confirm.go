// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/spf13/cobra"

	"keelson.io/keelson/backup/monitor"
	"keelson.io/keelson/ctl/fill"
	"keelson.io/keelson/datadir"
)

func (a *app) snapshotConfirm() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "confirm",
		Short: "Confirm that backups were turned off or deleted on purpose",
		Long: `A member remembers that its cluster has had backups. If the backup flags are removed, or the backup
location loses its snapshots, doctor and the alert KeelsonBackupLost report the loss.

If you made that change on purpose, run this command afterwards on each node that reports the loss.
The member needs no restart, and no backup is changed. See docs/monitoring.md#keelsonbackuplost.`,
		Example: `  # Confirm the change for this machine's member
  keelsonctl snapshot confirm`,
		Args: cobra.NoArgs,
	}
	dataDir := cmd.Flags().String("data-dir", "", "Data directory of the member.")
	needs := a.Needs(cmd)
	needs.DataDir = true
	needs.FillFlags = (*fill.Filler).DataDir
	cmd.RunE = func(*cobra.Command, []string) error {
		if *dataDir == "" {
			return errors.New("the member's data directory is unknown. Pass --data-dir or --settings")
		}
		err := monitor.ConfirmLoss(datadir.New(*dataDir, ""))
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("the data directory %s has no record of backups, so there is nothing to confirm. "+
				"Run the command on the node where 'keelsonctl doctor' reports lost backups", *dataDir)
		}
		if err != nil {
			return fmt.Errorf("can't record the confirmation: %w. Run the command as root, or as the member's user", err)
		}
		_, err = fmt.Fprintln(a.Err, "The change is confirmed. "+
			"The member accepts the current state of its backups within a few seconds, or at its next start.")
		return err
	}
	return cmd
}
