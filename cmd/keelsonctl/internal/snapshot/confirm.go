// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/spf13/cobra"

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/internal/backup/loss"
)

func (a *app) snapshotConfirm() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "confirm",
		Short: "Confirm that backups were turned off or deleted on purpose",
		Long: `A member remembers that its cluster has had backups. If their flags are gone, or the backup
location has lost its snapshots, doctor and the alert KeelsonBackupLost report that.

If the change is intended, run this command after it, on each node that reports it. The member
needs no restart, and no backup is changed. See docs/monitoring.md#keelsonbackuplost.`,
		Example: `  # Confirm the change for this machine's member
  keelsonctl snapshot confirm`,
		Args: cobra.NoArgs,
	}
	dataDir := cmd.Flags().String("data-dir", "", "Data directory of the member.")
	cmd.RunE = func(*cobra.Command, []string) error {
		if *dataDir == "" {
			return errors.New("name the member by --data-dir or --settings")
		}
		err := loss.Confirm(datadir.New(*dataDir, ""))
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("run the command for the member that doctor names: %s has no record of backups", *dataDir)
		}
		if err != nil {
			return fmt.Errorf("run the command as root, or as the member's user: %w", err)
		}
		_, err = fmt.Fprintln(a.Err, "The member takes its present backups as intended, within a few seconds or at its next start.")
		return err
	}
	return cmd
}
