// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"time"

	"keelson.io/keelson/backup/archive/s3auth"
)

// Session is what each Place of one program shares with the others. A program opens its Location again and again, to
// read files that may have been replaced. With a Session, temporary keys stay in use for as long as they are valid.
type Session struct {
	// Patience is how long each of the three attempts to read waits for a server that is overloaded, or whose
	// connections break. It is 0 for programs that have a schedule of their own for the next attempt.
	Patience time.Duration
	// Waiting is told the server's answer when such a wait begins, or "" if there was none. It may be nil.
	Waiting func(status string)

	keys s3auth.Cache
}

// DefaultPatience is the Patience of a restore.
const DefaultPatience = time.Minute
