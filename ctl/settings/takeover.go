// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
)

// MoveGuide has the steps from a unit that was taken over to keelson.service.
const MoveGuide = "docs/migrate.md#move-to-keelsons-unit"

// ErrUnitRemoved says that only the drop-in is left of a unit that was taken over, as after apt remove.
var ErrUnitRemoved = errors.New("ran keelson, and is gone")

// twoMembersFile says that keelson.service is meant to run beside another member.
const twoMembersFile = "/etc/keelson/two-members"

// HasTwoMembers says whether this machine has twoMembersFile.
func HasTwoMembers() bool { return exists(twoMembersFile) }

// TakeoverFile is the record of takeovers. It has a line for each unit or static Pod of etcd that runs keelson, and
// keelson.service does not start while it exists. It is not in /etc/keelson, which the user of etcd's unit can't read.
const TakeoverFile = "/etc/keelson-takeover"

// ReadTakeovers returns the lines of such a record.
func ReadTakeovers(path string) ([]string, error) {
	text, err := readRegular(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var members []string
	for line := range strings.Lines(string(text)) {
		if member := strings.TrimSpace(line); member != "" {
			members = append(members, member)
		}
	}
	return members, err
}

// takenOver returns the files of the units in the record, or a removed unit's drop-in.
func (root machine) takenOver() (files []string) {
	if exists(root.path(twoMembersFile)) {
		return nil
	}
	members, _ := ReadTakeovers(root.path(TakeoverFile)) // keelson.service is refused all the same
	for _, name := range members {
		dropIn := root.path(DropIn(name, ProgramDropIn))
		switch {
		case root.installedUnit(name) != nil:
			files = append(files, root.unitFile(name))
		case exists(dropIn):
			files = append(files, dropIn)
		}
	}
	return files
}

func unitOfDropIn(path string) string {
	return strings.TrimSuffix(filepath.Base(filepath.Dir(path)), ".d")
}
