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

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/archive/timeline"
)

// Options of a Follower.
type Options struct {
	Dir   datadir.Dir
	Place archive.Place
	// Timeline is the one to follow. 0: that of the standby, or for a new standby the only one of the place.
	Timeline archive.ID
	// Poll is the time between two listings of the log, and MaxLag the lag from which on the standby counts as stalled.
	Poll, MaxLag time.Duration
	Clock        clockwork.Clock
}

const (
	// pollsPerLook says how often a follower also looks at snapshots and other timelines.
	pollsPerLook = 5
	// pollsBehind says how long a snapshot may be ahead of the log before it replaces the store. The entries before a
	// new snapshot take an interval to arrive.
	pollsBehind = 15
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

// Run follows until ctx ends or the standby is promoted (ErrPromoted). Errors of the place, of the log and of the disk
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
		return cmp.Or(ctx.Err(), errors.New("the follower gives way to a promotion, and does not wait for the place or the disk"))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.condition, f.problem = Paused, "a promotion runs"
	return promotion
}

// work holds the standby's lock, and follows until ctx ends.
func (f *Follower) work(ctx context.Context) (err error) {
	release, err := awaitLock(ctx, f.o.Clock, f.o.Dir.Standby(), time.Second)
	if errors.Is(err, errLocked) {
		return fmt.Errorf("another follower runs on %s", f.o.Dir.Data)
	} else if err != nil {
		return err
	}
	defer release()
	s, err := readState(f.o.Dir)
	if err != nil {
		return err
	}
	if s.Promoting {
		return fmt.Errorf("a promotion has begun in %s and has not finished: repeat 'keelsonctl snapshot promote'", f.o.Dir.Data)
	}
	if err := errors.Join(f.o.Dir.MakeStandby(), s.removeOthers(f.o.Dir)); err != nil {
		return err
	}
	r := &rounds{Follower: f, keeper: &keeper{dir: f.o.Dir, place: f.o.Place, clock: f.o.Clock, state: s}}
	r.advanced = func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.shown = r.state
	}
	defer func() { err = cmp.Or(r.close(), err) }()
	f.show(&s, Starting, "")
	for n := 0; ; n++ {
		condition, err := r.round(ctx, n%pollsPerLook == 0)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, errChoice), r.Store == "" && needsKey(err):
			return err
		case err != nil:
			f.show(&r.state, condition, err.Error())
		default:
			f.show(&r.state, condition, "")
		}
		if err := pause(ctx, f.o.Clock, f.o.Poll); err != nil {
			return err
		}
	}
}

// rounds is what a follower remembers from one round to the next.
type rounds struct {
	*Follower
	*keeper
	view view
	// behind is the index of a snapshot that has been ahead of the store since behindSince.
	behind      uint64
	behindSince time.Time
	// No load begins before nextLoad. loadErr is the error of the last one.
	nextLoad time.Time
	loadErr  error
}

// round brings the store as far as it can, and returns the condition and its cause.
func (r *rounds) round(ctx context.Context, looks bool) (Condition, error) {
	if r.Store == "" || r.o.Timeline != 0 && r.o.Timeline != r.At.Timeline {
		if loaded, err := r.reload(ctx, r.o.Timeline, 0); err != nil {
			return Failing, err
		} else if !loaded {
			return Starting, errors.New("the place has no snapshot that a log continues: the cluster needs --snapshot-log-interval")
		}
	}
	if r.Fork != "" {
		return Forked, fmt.Errorf("%s: stop the wrong machine, and follow the right one into a new directory, or by --timeline if it has a new one", r.Fork)
	}
	err := r.catchUp(ctx)
	if looks && err == nil {
		err = r.look(ctx)
	}
	switch {
	case r.Fork != "":
		return Forked, err
	case errors.Is(err, errLost):
		return r.skip(ctx, 1, Failing, err)
	case r.Diverged != "":
		return r.skip(ctx, r.At.Index, Failing, err)
	case errors.Is(err, timeline.ErrGap), errors.Is(err, timeline.ErrDamaged):
		return r.skip(ctx, r.At.Index, Gap, err)
	case err != nil:
		return Failing, err
	case r.At.Index < r.behind && r.clock.Since(r.behindSince) > pollsBehind*r.o.Poll:
		return r.skip(ctx, r.At.Index, Gap, errors.New("the log ends before the newest snapshot"))
	}
	if rival := r.view.rival(&r.state); rival != 0 {
		return Superseded, fmt.Errorf("the timeline %[1]s has newer writes: the cluster was restored, forced or founded anew, or another one "+
			"uses the place; the standby keeps its state; to replace it, start the follower with --timeline %[1]s", rival)
	}
	return Following, nil
}

// look notes what the place has beside the standby's own log.
func (r *rounds) look(ctx context.Context) error {
	v, err := look(ctx, r.place)
	if err != nil {
		return err
	}
	r.view = v
	if m := v.ahead(&r.state); m != nil && r.At.Index >= r.behind {
		r.behind, r.behindSince = m.RaftIndex, r.clock.Now()
	}
	if highest := v.highest(); highest > max(r.Highest, r.Revision) {
		r.Highest = highest
		return r.save(r.dir)
	}
	return nil
}

// skip continues from a snapshot beyond an index, because the log does not lead on. Until there is one, it returns the
// condition and its cause.
func (r *rounds) skip(ctx context.Context, beyond uint64, c Condition, cause error) (Condition, error) {
	if loaded, err := r.reload(ctx, r.At.Timeline, beyond); err != nil {
		return c, fmt.Errorf("%w; and no newer snapshot was loaded: %w", cause, err)
	} else if !loaded {
		return c, fmt.Errorf("%w; the standby waits for a newer snapshot", cause)
	}
	return Starting, nil
}

// reload replaces the store by the best snapshot of a timeline beyond an index, and says whether there is one.
func (r *rounds) reload(ctx context.Context, id archive.ID, beyond uint64) (loaded bool, err error) {
	begun := r.clock.Now()
	if begun.Before(r.nextLoad) {
		return false, r.loadErr
	}
	defer func() {
		if r.loadErr = err; !loaded { // downloads that fail take a fifth of the time at most
			r.nextLoad = r.clock.Now().Add(max(pollsPerLook*r.o.Poll, 4*min(r.clock.Since(begun), time.Minute)))
		}
	}()
	contents, err := timeline.Survey(ctx, r.place)
	if err != nil {
		return false, err
	}
	snapshots, err := candidates(&contents, id, beyond)
	for _, m := range snapshots {
		r.show(&r.state, Loading, "snapshot "+m.Name)
		if err = r.load(ctx, m); !errors.Is(err, archive.ErrDamaged) {
			r.behind = 0
			return err == nil, err
		}
	}
	if err == nil {
		err = errors.Join(contents.Unusable...)
	}
	return false, err
}
