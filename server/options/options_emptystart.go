// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import "errors"

// EmptyStart says what a member that would bootstrap a cluster does if its backup location has backups.
type EmptyStart struct{ Mode, Identity string }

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
