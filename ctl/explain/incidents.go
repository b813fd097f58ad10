// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package explain

import (
	"fmt"
	"strings"

	"keelson.io/keelson/ctl/gather"
)

// What says what an incident has done, and what else a reader of the list must know about it.
func What(row gather.ListRow) string {
	var remarks []string
	add := func(applies bool, remark string) {
		if applies {
			remarks = append(remarks, remark)
		}
	}
	add(row.IsGoingOn, "still going on")
	add(row.IsLost, "its beginning may be lost")
	add(row.MayBeEarlier, "may have begun earlier")
	add(row.Older > 0, fmt.Sprintf("and %d older of this program", row.Older))
	if len(remarks) == 0 {
		return row.Summary()
	}
	return row.Summary() + " (" + strings.Join(remarks, "; ") + ")"
}
