// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import "slices"

// release is a commit whose data is recorded in testdata.
type release string

// releases has all of them, oldest first. CHANGELOG.md has the same list.
var releases = []release{"62ea2f1", "71c6e10", "65869388", "c9d76d80", "efdc541c", "58f028c5", "de05b9e6", "031265e7", "0e3d213b"}

// The first release with each kind of data.
const (
	keelsonctlSince    release = "71c6e10" // its snapshots, the history of objects, and the sum of the rows
	walArchiveSince    release = "65869388"
	successionSince    release = "c9d76d80"
	serviceSince       release = "efdc541c"
	checksumsSince     release = "efdc541c"
	backupsRecordSince release = "58f028c5"
	spareSince         release = "de05b9e6"
	crowdedSince       release = "031265e7"
	historyFilesSince  release = "0e3d213b"
)

func (r release) atLeast(first release) bool {
	return slices.Index(releases, r) >= slices.Index(releases, first)
}
