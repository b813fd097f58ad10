// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package copywatch

import "time"

// Options of a Watch. All fields are required.
type Options struct {
	// Store is the path of the database, in the folder of the .snap files. LogDir holds the segments of the log.
	Store, LogDir string
	// Now is the clock.
	Now func() time.Time
}
