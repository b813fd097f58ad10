// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ship

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/archive/timeline"
)

// A restored or promoted cluster may be a copy beside an original that runs. Its backups would then look like the newer
// ones. So it stores nothing while a timeline from which it has taken over goes on. A clone stores nothing in a
// location that has another cluster's backups.

const (
	// maxWatch bounds the time for which a new timeline waits for one more file of a cluster that has just stored one.
	maxWatch = 15 * time.Second
	// quietTime after its last file, a cluster that has run beside this one counts as stopped. It may be electing.
	quietTime = time.Minute
)

var (
	// errYields says that the leader stores nothing for the sake of another cluster.
	errYields = errors.New("this cluster stores no backups")
	// errWatching says that the leader does not know yet whether the other cluster runs.
	errWatching = fmt.Errorf("%w for a moment: the cluster from which it was restored may still run", errYields)
)

// yield is what the leader knows of the other clusters. The shipper and the schedule share it.
type yield struct {
	mu      sync.Mutex
	seen    map[archive.ID]uint64 // the last entry of each timeline that has gone on
	rival   archive.ID            // the last of them to do so, or 0
	until   time.Time
	cleared bool // the last look has found no obstacle
}

// yields says whether a cluster of a descent gives way to those from which it has taken over.
func yields(d *archive.Descent) bool {
	return d != nil && (d.Cause == archive.Restored || d.Cause == archive.Promoted)
}

// doubt makes the next step look again.
func (y *yield) doubt() {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.cleared = false
}

// watch waits until the next file of a cluster is overdue, whose last one is of a given time.
func (y *yield) watch(now, last time.Time, interval time.Duration) {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.holdFor(min(2*interval+time.Second, maxWatch), now, last)
}

// holdFor keeps the leader from storing for a time after a file. The file's clock may be ahead. The caller holds mu.
func (y *yield) holdFor(d time.Duration, now, last time.Time) {
	if until := now.Add(d - max(now.Sub(last), 0)); until.After(y.until) {
		y.until, y.cleared = until, false
	}
}

// mayStore returns nil if the leader may store in the location. It looks only if the last look has found an obstacle.
// Errors: errYields, and those of the location.
func (s *Shipper) mayStore(ctx context.Context, place archive.Place) error {
	s.yield.mu.Lock()
	cleared := s.yield.cleared
	s.yield.mu.Unlock()
	if cleared {
		return nil
	}
	return s.lookForOthers(ctx, place)
}

// lookForOthers is mayStore, and always looks.
func (s *Shipper) lookForOthers(ctx context.Context, place archive.Place) error {
	y, begun := &s.yield, s.Clock.Now()
	if s.cluster().IsClone() {
		snapshots, err := archive.List(ctx, place)
		if err != nil {
			return err
		}
		if err := archive.CheckClone(s.cluster(), place, snapshots); err != nil {
			y.doubt()
			return fmt.Errorf("%w: %w", errYields, err)
		}
	}
	news, err := s.newsOfOthers(ctx, place)
	if err != nil {
		return err
	}
	for _, f := range news { // the keeper does not look while the leader yields
		s.noteRivals(place, map[archive.ID]timeline.Edge{f.After.Timeline: edgeOf(f)})
	}
	y.mu.Lock()
	defer y.mu.Unlock()
	quiet := max(quietTime, 3*s.Interval)
	if longest := s.Clock.Now().Add(quiet); y.until.After(longest) { // the clock was set back
		y.until = longest
	}
	for _, f := range news {
		id, stored := f.After.Timeline, f.Time
		if y.seen[id] != 0 { // the file is new since the last look, whatever its clock says
			stored = begun
		}
		y.seen[id], y.rival = max(y.seen[id], f.Last()), id
		y.holdFor(quiet, begun, stored)
	}
	y.cleared = !begun.Before(y.until)
	switch {
	case y.cleared:
		return nil
	case y.rival == 0:
		return errWatching
	}
	return fmt.Errorf("%w while the cluster from which it was restored stores its log in %s (timeline %s): "+
		"stop that cluster, or give this one a backup location of its own", errYields, place, y.rival)
}

// newsOfOthers returns the last file of each timeline that has gone on since this one began, and since the last call.
func (s *Shipper) newsOfOthers(ctx context.Context, place archive.Place) (news timeline.Files, err error) {
	d := archive.ParseDescent(s.Store.Descent(), s.cluster())
	if !yields(d) {
		return nil, nil
	}
	log, err := timeline.In(place)
	if err != nil {
		return nil, err
	}
	s.yield.mu.Lock()
	seen := maps.Clone(s.yield.seen)
	s.yield.mu.Unlock()
	for id, end := range d.Ends {
		files, err := log.From(ctx, id, max(end, seen[id])+1)
		if err != nil {
			return nil, err
		}
		if last := files.End(); last != nil {
			news = append(news, *last)
		}
	}
	return news, nil
}

// awaitTurn is mayStore, and waits while it is not known whether the other cluster runs.
func (s *Shipper) awaitTurn(ctx context.Context, place archive.Place) error {
	for {
		if err := s.mayStore(ctx, place); !errors.Is(err, errWatching) {
			return err
		}
		select {
		case <-s.Clock.After(min(s.Interval, time.Second)):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
