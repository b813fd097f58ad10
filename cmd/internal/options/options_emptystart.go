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
		{name: "snapshot-on-empty-start", value: oneOf(&e.Mode, EmptyStartAuto, EmptyStartRefuse, EmptyStartRestore, EmptyStartFound), help: "What a member without data does if it would bootstrap a cluster, but its backup location has backups: 'refuse' to start; 'restore' them, if it is the only member; or 'found', which bootstraps an empty cluster. 'auto' is 'refuse' with --snapshot-log-interval, and 'found' without."},
		{name: "snapshot-restore-identity", value: value(&e.Identity, ""), secret: true, help: "File with the age private key for --snapshot-on-empty-start=restore. It is read only for that restore."},
	}
}

// check lists the faults of the settings.
func (e *EmptyStart) check(scheduled bool) error {
	needsLocation := e.Mode == EmptyStartRefuse || e.Mode == EmptyStartRestore
	switch {
	case needsLocation && !scheduled:
		return errors.New("--snapshot-on-empty-start needs backups: set --snapshot-schedule and a backup location")
	case e.Identity != "" && e.Mode != EmptyStartRestore:
		return errors.New("--snapshot-restore-identity is only for --snapshot-on-empty-start=restore: other members should not have the private key")
	}
	return nil
}
