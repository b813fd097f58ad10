// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"context"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/internal/timer"
)

const (
	// A compaction that has worked for workTime rests for restPerWrite for each write that came meanwhile, but at most
	// for restPart times as long as it has worked. Many writes then lose little to the compaction, and a few writes,
	// which find the machine mostly idle anyway, do not hold it up.
	workTime     = 5 * time.Millisecond
	restPerWrite = 5 * time.Millisecond
	restPart     = 4
	// maxRest bounds the sum of all rests of a compaction. A compaction should end before the next one begins.
	// kube-apiserver compacts every five minutes, and the deletion of rows, which has no rests, may take half of that.
	// The rests become shorter from the beginning, in proportion to what is left of maxRest. If a long compaction had
	// no time left for its end, all writes would have to wait for it then.
	maxRest = 90 * time.Second
	// maxWork is the time that counts as work at most between two calls of rest. A piece of work is small. What takes
	// longer waits for the disk.
	maxWork = time.Second
)

// pace makes a compaction rest beside writes.
type pace struct {
	clock    clockwork.Clock
	revision func() int64 // of the newest write; 0 while the compaction must not rest

	since time.Time     // the end of the last rest
	at    int64         // the revision then
	left  time.Duration // of maxRest
}

func newPace(clock clockwork.Clock, revision func() int64) *pace {
	return &pace{clock: clock, revision: revision, since: clock.Now(), at: revision(), left: maxRest}
}

// rest is called after each small piece of work, and waits if a rest is due. Errors: ctx's.
func (p *pace) rest(ctx context.Context) error {
	worked := min(p.clock.Now().Sub(p.since), maxWork)
	if worked < workTime {
		return nil
	}
	writes := p.revision() - p.at
	earned := min(float64(writes)*restPerWrite.Seconds(), restPart*worked.Seconds())
	rest := earned * p.left.Seconds() / maxRest.Seconds()
	if d := time.Duration(rest * float64(time.Second)); d > 0 {
		p.left -= d
		if err := timer.Sleep(ctx, p.clock, d); err != nil {
			return err
		}
	}
	p.since, p.at = p.clock.Now(), p.revision()
	return nil
}
