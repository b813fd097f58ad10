// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package versions

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/internal/cmdline"
)

// ParseTarget reads the --at of a restore, which may count from now. It may also be "latest", or name an entry.
func ParseTarget(text string, now time.Time) (catalog.Moment, error) {
	clean := strings.ToLower(cmdline.Clean(text))
	if number, ok := strings.CutPrefix(clean, "entry:"); ok {
		index, err := strconv.ParseUint(strings.TrimSpace(number), 10, 63)
		if err != nil || index == 0 {
			return catalog.Moment{}, fmt.Errorf("--at %s is not a valid WAL entry. Pass entry:INDEX, with an index of 1 or higher", text)
		}
		return catalog.Moment{Index: index}, nil
	}
	switch clean {
	case "": // a shell variable may be unset
		return catalog.Moment{}, errors.New("--at is empty. Pass latest, or a point in time like " + MomentHelp)
	case archive.LatestName, "now":
		return catalog.Moment{}, nil
	}
	m, err := ParseMomentAt("at", text, now)
	return m.InBackups(), err
}

// InBackups returns the revision or the time as a catalog of backups takes it.
func (m Moment) InBackups() catalog.Moment { return catalog.Moment{Revision: m.Revision, Time: m.Time} }
