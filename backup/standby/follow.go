// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/internal/timer"
)

// Options of a Follower.
type Options struct {
	Dir datadir.Dir
	// Open opens the backup location, until ctx ends. It is called again after each failure, because keys and
	// certificates may have been replaced.
	Open func(ctx context.Context) (archive.Place, error)
	// Timeline is the one to follow. 0: the latest.
	Timeline archive.ID
	// Poll is the time between two listings of the WAL archive. From a lag of MaxLag on, the standby is stalled.
	Poll, MaxLag time.Duration
	Clock        clockwork.Clock
}

// DefaultPoll makes 302,000 listings a month, with the surveys.
const DefaultPoll = 10 * time.Second

const (
	// pollsPerSurvey says how often a follower also looks at snapshots and other timelines.
	pollsPerSurvey = 6
	// pollsBehind says how long a snapshot may be ahead of the WAL archive before it replaces the store, and maxBehind
	// bounds that. The entries before a new snapshot take an interval to arrive.
	pollsBehind = 15
	maxBehind   = 30 * time.Second
	// stopTimeout is how long a follower waits for its work to end. The end of the process is as safe as a kill.
	stopTimeout = 3 * time.Second
)

// ErrPromoted says that a follower has no more work, because its directory is a member.
var ErrPromoted = errors.New("the standby was promoted")

// Follower keeps a standby up to date.
type Follower struct {
	o Options

	mu        sync.Mutex
	shown     state
	condition Condition
	problem   string
}

// NewFollower returns a follower that does not run yet.
func NewFollower(o Options) *Follower { return &Follower{o: o, condition: Starting} }

// Run follows until ctx ends or the standby is promoted (ErrPromoted). Errors of the backup location and of the disk
// do not end it: Status has them. It ends with an error if the directory can't be a standby, or the operator must
// choose a timeline or give a key. The process must end when Run returns.
func (f *Follower) Run(ctx context.Context) error {
	for {
		if wasPromoted(f.o.Dir) {
			return ErrPromoted
		}
		if !f.o.Dir.IsStandby() {
			if err := f.o.Dir.MakeStandby(); err != nil {
				return err
			}
		}
		if err := awaitPromotion(ctx, f.o.Clock, f.o.Dir.Data, false); err != nil {
			return err
		}
		if !f.o.Dir.IsStandby() {
			continue
		}
		if err := f.untilPromotion(ctx); err != nil {
			return err
		}
	}
}

// untilPromotion works until a promotion begins, and then returns nil.
func (f *Follower) untilPromotion(ctx context.Context) error {
	working, stop := context.WithCancel(ctx)
	defer stop()
	ended := make(chan error, 1)
	go func() {
		defer stop()
		ended <- f.work(working)
	}()
	promotion := awaitPromotion(working, f.o.Clock, f.o.Dir.Data, true)
	stop()
	select {
	case err := <-ended:
		if promotion != nil && !errors.Is(err, context.Canceled) {
			return err
		}
	case <-f.o.Clock.After(stopTimeout):
		return cmp.Or(ctx.Err(), errors.New("the backup location or the disk did not respond in time, "+
			"so the follower is exiting to let the standby's promotion proceed"))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.condition = Paused
	f.problem = "a promotion is in progress"
	return promotion
}

// work holds the standby's lock, and follows until ctx ends.
func (f *Follower) work(ctx context.Context) (err error) {
	release, err := awaitLock(ctx, f.o.Clock, f.o.Dir.Standby(), time.Second)
	if errors.Is(err, fsutil.ErrLocked) {
		return fmt.Errorf("another follower is already running on the standby %s", f.o.Dir.Data)
	} else if err != nil {
		return err
	}
	defer release()
	s, err := readState(f.o.Dir)
	if err != nil {
		return err
	}
	if s.Promoting {
		return fmt.Errorf("the promotion of the standby %s was started but did not finish. Run 'keelsonctl snapshot promote' again",
			f.o.Dir.Data)
	}
	if err := errors.Join(f.o.Dir.MakeStandby(), s.removeOthers(f.o.Dir)); err != nil {
		return err
	}
	r := &rounds{Follower: f, updater: &updater{dir: f.o.Dir, clock: f.o.Clock, state: s}}
	r.advanced = func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.shown = r.state
	}
	defer func() { err = cmp.Or(r.close(), err) }()
	defer r.disconnect()
	f.show(&s, Starting, "")
	for n := 0; ; n++ {
		condition, err := r.round(ctx, n%pollsPerSurvey == 0)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, errChoice), r.Store == "" && needsKey(err):
			return err
		case err != nil:
			r.disconnect()
			f.show(&r.state, condition, err.Error())
		default:
			f.show(&r.state, condition, "")
		}
		if err := timer.Sleep(ctx, f.o.Clock, r.pauseAfter(condition)); err != nil {
			return err
		}
	}
}
