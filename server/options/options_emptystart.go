// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"keelson.io/keelson/internal/cmdline"
)

// EmptyStart says what a member that would bootstrap a cluster does if its backup location has backups.
type EmptyStart struct {
	Mode, Identity string
	CreateDir      bool
}

// Values of --snapshot-on-empty-start.
const (
	EmptyStartAuto    = "auto"
	EmptyStartRefuse  = "refuse"
	EmptyStartRestore = "restore"
	EmptyStartFound   = "found"
)

func (e *EmptyStart) options() []option {
	return []option{
		{name: "snapshot-on-empty-start", value: oneOf(&e.Mode, EmptyStartAuto, EmptyStartRefuse, EmptyStartRestore, EmptyStartFound), help: "What a member without data does if it is about to bootstrap a cluster, but its backup location already contains backups. 'refuse' refuses to start, 'restore' restores the backups (single-node clusters only), and 'found' bootstraps an empty cluster. 'auto' means 'refuse' if backups are scheduled."},
		{name: "snapshot-restore-identity", value: value(&e.Identity, ""), secret: true, help: "File with the age private key for --snapshot-on-empty-start=restore. It is read only for that restore."},
		{name: "snapshot-create-dir", value: value(&e.CreateDir, false), help: "Treat a missing --snapshot-dir as empty even with --snapshot-on-empty-start=restore. Set this only if the directory's file system is always mounted before keelson starts, as a Pod's PVC is."},
	}
}

// check lists the faults of the settings.
func (e *EmptyStart) check(scheduled bool) error {
	needsLocation := e.Mode == EmptyStartRefuse || e.Mode == EmptyStartRestore
	switch {
	case needsLocation && !scheduled:
		return errors.New("--snapshot-on-empty-start needs backups. Set --snapshot-schedule and a backup location")
	case e.Identity != "" && e.Mode != EmptyStartRestore:
		return errors.New("--snapshot-restore-identity is only for --snapshot-on-empty-start=restore. " +
			"Remove the flag, because a member that does not restore should not have the private key")
	}
	return nil
}

// NeedsBackupDir says whether a backup directory that does not exist keeps the member from bootstrapping. A member that
// restores itself runs unattended, and may start before the file system with its backups is mounted.
func (c *Config) NeedsBackupDir() bool {
	restores := c.EmptyStart.Mode == EmptyStartRestore
	return restores && c.Snapshots.Location.Dir != "" && !c.EmptyStart.CreateDir
}

// checkDataInBackupDir returns an error if the member would create the backup directory that it is to wait for. A
// member creates its data directory while it waits, for the lock and for generated certificates.
func (c *Config) checkDataInBackupDir() error {
	if !c.NeedsBackupDir() {
		return nil
	}
	backups := cmdline.Absolute(c.Snapshots.Location.Dir)
	if path, err := filepath.Rel(backups, cmdline.Absolute(c.DataDir)); err != nil || !filepath.IsLocal(path) {
		return nil
	}
	_, err := os.Stat(backups)
	return faultIf(errors.Is(err, fs.ErrNotExist), "the backup directory %s, which contains --data-dir, does not exist. "+
		"Mount its file system, or create the directory if the cluster is new", backups)
}
