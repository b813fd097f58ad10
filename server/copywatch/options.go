// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package copywatch

import "time"

// Options of a Watch. All fields are required.
type Options struct {
	// Store is the path of the database, in the folder of the .snap files. LogDir holds the segments of the log.
	Store, LogDir string
	// HistoryDir has the files of the object history. It is beside Store, its name begins with that of Store, and it
	// may come and go. This process must open its files for writing, too, and only for a moment.
	HistoryDir string
	// Now is the clock.
	Now func() time.Time
}
