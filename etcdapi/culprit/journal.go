// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package culprit

import (
	"time"

	"go.uber.org/zap"
)

const (
	// repeatAfter is the time after which the server log names a culprit again. A store that each compaction takes
	// below nearPercent for a moment gets no more lines than one that stays above.
	repeatAfter = 10 * time.Minute
	// loopLogDelay is how long a loop lasts before the server log names it. A rollout rewrites its Deployment for a
	// while.
	loopLogDelay = 2 * time.Minute
)

var messages = map[Kind]string{
	Quota: "the store is near its quota, and one consumer takes much of the space",
	Limit: "a limit of --quota-limits is nearly reached",
	Loop:  "an object is being rewritten in a loop",
}

// journal writes culprits to the server log.
type journal struct {
	logger  *zap.Logger
	entries map[identity]*journalEntry
}

type journalEntry struct {
	due    time.Time // of the next line
	seen   time.Time
	logged bool
}

// note takes the culprits of a look.
func (j *journal) note(now time.Time, all []Culprit) {
	for _, c := range all {
		id := identity{c.Kind, c.Name}
		e := j.entries[id]
		if e == nil {
			e = &journalEntry{due: now}
			if c.Kind == Loop {
				e.due = now.Add(loopLogDelay)
			}
			j.entries[id] = e
		}
		e.seen = now
		if now.Before(e.due) {
			continue
		}
		e.due = now.Add(repeatAfter)
		e.logged = true
		j.logger.Warn(messages[c.Kind], zap.String("culprit", c.Name), zap.Strings("managers", c.Managers()),
			zap.String("detail", c.Text()), zap.String("advice", c.Advice()))
	}
	for id, e := range j.entries {
		gone := e.seen.Before(now)
		suppressesRepeat := e.logged && now.Before(e.due)
		if gone && !suppressesRepeat {
			delete(j.entries, id)
		}
	}
}
