// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/restore"
	"keelson.io/keelson/backup/walarchive"
)

// rounds is what a follower remembers from one round to the next.
type rounds struct {
	*Follower
	*updater
	closePlace context.CancelFunc
	surveyor   walarchive.Surveyor
	// known is the result of the last survey. It is read anew when the snapshots change, and while it shows a competing
	// timeline.
	known *catalog.Catalog
	// startingPause is the last pause between two rounds in the condition Starting.
	startingPause time.Duration
	// behind is the index of a snapshot that has been ahead of the store since behindSince.
	behind      uint64
	behindSince time.Time
	// No load begins before nextLoad. loadErr is the error of the last one.
	nextLoad time.Time
	loadErr  error
}

// pauseAfter returns the time until the next round. A standby that has just begun does not wait long for its first
// snapshot, or for the WAL archive after it.
func (r *rounds) pauseAfter(c Condition) time.Duration {
	if c != Starting {
		r.startingPause = 0
		return r.o.Poll
	}
	r.startingPause = min(max(2*r.startingPause, 250*time.Millisecond), r.o.Poll)
	return r.startingPause
}

// round brings the store as far as it can, and returns the condition and its cause.
func (r *rounds) round(ctx context.Context, surveyDue bool) (Condition, error) {
	if err := r.connect(ctx); err != nil {
		return Failing, err
	}
	wantsOtherTimeline := r.o.Timeline != 0 && r.o.Timeline != r.At.Timeline
	if r.Store == "" || wantsOtherTimeline {
		if loaded, err := r.reload(ctx, r.o.Timeline, 0); err != nil {
			return Failing, err
		} else if !loaded {
			return Starting, errors.New("the backup location has no snapshot with a WAL archive to follow. " +
				"Run the cluster with --snapshot-log-interval")
		}
	}
	if r.Fork != "" {
		return Forked, fmt.Errorf("%s. Stop the machine that should not be writing backups. "+
			"Then start the follower with a new data directory. If the remaining machine has started a new timeline, "+
			"you can pass --timeline instead", r.Fork)
	}
	err := r.catchUp(ctx)
	needsSurvey := surveyDue || r.known == nil
	if needsSurvey && err == nil {
		err = r.checkSnapshots(ctx)
	}
	switch {
	case r.Fork != "":
		return Forked, err
	case errors.Is(err, errLost):
		return r.skip(ctx, 1, Failing, err)
	case r.Diverged != "":
		return r.skip(ctx, r.At.Index, Failing, err)
	case errors.Is(err, walarchive.ErrGap), errors.Is(err, walarchive.ErrDamaged), errors.Is(err, archive.ErrCold):
		return r.skip(ctx, r.At.Index, Gap, err)
	case err != nil:
		return Failing, err
	case r.At.Index < r.behind && r.clock.Since(r.behindSince) > min(pollsBehind*r.o.Poll, maxBehind):
		return r.skip(ctx, r.At.Index, Gap, errors.New("the WAL archive ends before the newest snapshot"))
	}
	return r.followSuccessor(ctx)
}

// followSuccessor goes on to a timeline that has taken over from the standby's own, unless the operator has named
// that one.
func (r *rounds) followSuccessor(ctx context.Context) (Condition, error) {
	if next := successor(r.known, &r.state); next != 0 && r.o.Timeline == 0 {
		if loaded, err := r.reload(ctx, next, 0); loaded {
			return Starting, nil
		} else if err != nil {
			return Superseded, fmt.Errorf("the timeline %s has replaced the standby's timeline, "+
				"but its snapshot could not be loaded: %w", next, err)
		}
	}
	if other := competingTimeline(r.known, &r.state); other != 0 {
		return Superseded, fmt.Errorf("another cluster has newer writes, or ran at the same time as this standby's cluster. "+
			"The standby keeps its data. To replace that data with the other cluster's data, start the follower with --timeline %s", other)
	}
	return Following, nil
}

// connect opens the location, unless it is open.
func (r *rounds) connect(ctx context.Context) error {
	if r.place.IsOpen() {
		return nil
	}
	ctx, r.closePlace = context.WithCancel(ctx)
	place, err := r.o.Open(ctx)
	if err != nil {
		return err
	}
	r.use(archive.Scheduled(place))
	return nil
}

func (r *rounds) disconnect() {
	if r.closePlace != nil {
		r.closePlace()
	}
	r.place = archive.Place{}
}

// survey brings known up to date.
func (r *rounds) survey(ctx context.Context) error {
	contents, err := r.surveyor.Snapshots(ctx, r.place)
	if err != nil {
		return err
	}
	contents.Snapshots = slices.DeleteFunc(contents.Snapshots, func(m *archive.Manifest) bool { return m.Timeline == 0 })
	unchanged := r.known != nil && slices.Equal(contents.Snapshots, r.known.Snapshots)
	if unchanged && r.Store != "" && competingTimeline(r.known, &r.state) == 0 {
		return nil
	}
	known, err := catalog.Recent(ctx, r.place, contents, r.clock.Now())
	if err == nil {
		r.known = known
	}
	return err
}

// checkSnapshots notes what the location has beside the WAL archive that the standby follows.
func (r *rounds) checkSnapshots(ctx context.Context) error {
	if err := r.survey(ctx); err != nil {
		return err
	}
	if m := snapshotAhead(r.known, &r.state); m != nil && r.At.Index >= r.behind {
		r.behind = m.RaftIndex
		r.behindSince = r.clock.Now()
	}
	if t := r.known.Timeline(r.At.Timeline); t != nil && t.Newest().RaftIndex <= r.At.Index {
		if flags := r.known.OriginOf(t.Newest()).Flags; flags != nil && !restore.SameFlags(flags, r.Flags) {
			r.Flags = flags
			return errors.Join(r.close(), r.save(r.dir)) // the next round opens the store with them
		}
	}
	if highest := r.known.Highest(); highest > max(r.Highest, r.Revision) {
		r.Highest = highest
		return r.save(r.dir)
	}
	return nil
}

// skip continues from a snapshot beyond an index, because the WAL archive does not lead on. Until there is one, it
// returns the condition and its cause.
func (r *rounds) skip(ctx context.Context, beyond uint64, c Condition, cause error) (Condition, error) {
	loaded, err := r.reload(ctx, r.At.Timeline, beyond)
	switch {
	case loaded:
		return Starting, nil
	case err != nil:
		return c, fmt.Errorf("%w. No newer snapshot could be loaded either: %w", cause, err)
	case successor(r.known, &r.state) != 0:
		return r.followSuccessor(ctx)
	}
	return c, fmt.Errorf("%w. The standby waits for a newer snapshot", cause)
}

// reload replaces the store by the best snapshot of a timeline beyond an index, and says whether there is one.
func (r *rounds) reload(ctx context.Context, id archive.ID, beyond uint64) (bool, error) {
	begun := r.clock.Now()
	if begun.Before(r.nextLoad) {
		return false, r.loadErr
	}
	if err := r.survey(ctx); err != nil {
		return false, err
	}
	snapshots, err := candidates(r.known, id, beyond)
	if len(snapshots) == 0 {
		return false, cmp.Or(err, errors.Join(r.known.Unusable...))
	}
	for _, m := range snapshots {
		r.show(&r.state, Loading, "snapshot "+m.Name)
		base := *m
		base.Origin = r.known.OriginOf(m)
		if err = r.load(ctx, &base); !errors.Is(err, archive.ErrDamaged) && !errors.Is(err, archive.ErrCold) {
			break
		}
	}
	if err == nil {
		r.behind = 0
		return true, nil
	}
	shortestPause := min(pollsPerSurvey*r.o.Poll, DefaultPoll)
	took := min(r.clock.Since(begun), time.Minute)
	r.loadErr = err
	r.nextLoad = r.clock.Now().Add(max(shortestPause, 4*took)) // downloads that fail take a fifth of the time at most
	return false, err
}
