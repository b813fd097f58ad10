// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"keelson.io/keelson/cmd/datadir"
)

// MoveGuide has the steps from a unit that was taken over to keelson.service.
const MoveGuide = "docs/migrate.md#move-to-keelsons-unit"

// ErrUnitRemoved says that only the drop-in is left of a unit that was taken over, as after apt remove.
var ErrUnitRemoved = errors.New("follow " + MoveGuide +
	". Install or unmask the unit again only if its data directory still has the data, or it starts an empty member")

// twoMembersFile says that keelson.service is meant to run beside another member.
const twoMembersFile = "/etc/keelson/two-members"

// HasTwoMembers says whether this machine has twoMembersFile.
func HasTwoMembers() bool { return exists(twoMembersFile) }

// takenOver returns the files of the other units that start keelson, or a removed unit's drop-in. A disabled unit
// does not count if keelson.service has data, as in ExecStartPre of keelson.service.
func (root machine) takenOver() (files []string) {
	if exists(root.path(twoMembersFile)) {
		return nil
	}
	names := []string{etcdUnit} // it may have been taken over by hand
	dropIns, _ := filepath.Glob(root.path(DropIn("*"+serviceSuffix, ProgramDropIn)))
	for _, path := range dropIns {
		if name := unitOfDropIn(path); name != etcdUnit {
			names = append(names, name)
		}
	}
	for _, name := range names {
		u := root.installedUnit(name)
		dropIn := root.path(DropIn(name, ProgramDropIn))
		switch {
		case u == nil && exists(dropIn) && !root.packageHasData():
			files = append(files, dropIn)
		case u == nil || u.Name == KeelsonUnit || !u.startsKeelson():
		case root.isEnabled(name) || !root.packageHasData():
			files = append(files, root.unitFile(name))
		}
	}
	return files
}

func unitOfDropIn(path string) string {
	return strings.TrimSuffix(filepath.Base(filepath.Dir(path)), ".d")
}

func (u *Unit) startsKeelson() bool {
	program, _, _ := strings.Cut(u.service.last("ExecStart"), " ")
	return strings.HasPrefix(filepath.Base(program), "keelson")
}

// packageHasData says whether keelson.service is known to have a member's data.
func (root machine) packageHasData() bool {
	m, err := root.read(root.unitFile(KeelsonUnit))
	return err == nil && HasData(datadir.New(root.path(m.DataDir), ""))
}

// HasData says whether a directory has a store or a WAL. A member that is about to join has only a WAL.
func HasData(dir datadir.Dir) bool {
	segments, _ := fs.Glob(os.DirFS(dir.WAL), "*.wal") // the pattern is valid
	return len(segments) > 0 || exists(dir.Store()) || exists(dir.Backend())
}
