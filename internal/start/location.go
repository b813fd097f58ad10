// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"context"
	"fmt"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/internal/backup/catalog"
	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/archive/timeline"
)

const (
	// lookLimit is how long a member with data waits for its location. A look itself may take lookTimeout.
	lookLimit, lookTimeout = 5 * time.Second, 30 * time.Second
	// The pause between two looks doubles from the first value to the second: a member may wait for weeks.
	minLookPause, maxLookPause = 500 * time.Millisecond, 10 * time.Second
)

// Look reads what a decision needs of the backup location. It lists all of it only to prove that it is empty.
func Look(ctx context.Context, clock clockwork.Clock, location archive.Location, surveyor *timeline.Surveyor) (*catalog.Catalog, error) {
	place, err := location.OpenContext(ctx, clock)
	if err != nil {
		return nil, err
	}
	snapshots, err := surveyor.Snapshots(ctx, archive.Scheduled(place))
	if err != nil {
		return nil, err
	}
	if len(snapshots.Snapshots) > 0 {
		c, err := catalog.Recent(ctx, archive.Scheduled(place), snapshots, clock.Now())
		if err != nil || c.Trace() != "" {
			return c, err
		}
	}
	return catalog.Read(ctx, place, clock.Now())
}

// lookWhole is Look with the whole log, and so with the ends of the timelines that have been succeeded.
func (m *Member) lookWhole(ctx context.Context, surveyor *timeline.Surveyor) (*catalog.Catalog, error) {
	place, err := m.Backups.OpenContext(ctx, m.Clock)
	if err != nil {
		return nil, err
	}
	contents, err := surveyor.Survey(ctx, archive.Scheduled(place))
	if err != nil {
		return nil, err
	}
	c := catalog.Of(contents, m.Clock.Now())
	c.Place = place
	return c, nil
}

// look is Look within a time.
func (m *Member) look(ctx context.Context, limit time.Duration, surveyor *timeline.Surveyor) (*catalog.Catalog, error) {
	return fsutil.Within(ctx, m.Clock, limit, func(ctx context.Context) (*catalog.Catalog, error) {
		// A member that waits shows its writes that are in no backup. One that has gone on may have been dropped since.
		var whole bool
		m.locked(func() { whole = m.facts.Data != nil && (m.phase == Waiting || len(m.facts.Data.Beside) > 0) })
		if whole {
			return m.lookWhole(ctx, surveyor)
		}
		return Look(ctx, m.Clock, *m.Backups, surveyor)
	})
}

// watchLocation keeps Facts.Location up to date until stop is called. A member with data keeps what it has seen while
// the location is down.
func (m *Member) watchLocation(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	slow := m.Clock.AfterFunc(lookLimit, func() {
		m.update(func(f *Facts) {
			if ctx.Err() == nil && f.Location.Catalog == nil && f.Location.Err == nil {
				f.Location.Err = fmt.Errorf("no answer within %s", lookLimit)
			}
		})
	})
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		surveyor := new(timeline.Surveyor)
		for pause := minLookPause; ; pause = min(2*pause, maxLookPause) {
			c, err := m.look(ctx, lookTimeout, surveyor)
			if ctx.Err() != nil {
				return
			}
			if err != nil {
				surveyor = new(timeline.Surveyor) // a look that hangs may still use it
			}
			m.update(func(f *Facts) {
				if err == nil || f.Data == nil || f.Location.Catalog == nil {
					f.Location = Location{c, err}
				}
			})
			if m.sleep(ctx, pause) != nil {
				return
			}
		}
	}()
	return func() {
		slow.Stop()
		cancel()
		<-ended
	}
}
