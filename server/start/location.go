// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/internal/fsutil"
)

const (
	// maxLocationWait is how long a member with data waits for its backup location.
	maxLocationWait = 5 * time.Second
	// readTimeout bounds one read of the location.
	readTimeout = 30 * time.Second
	// The pause between two reads doubles from the first value to the second: a member may wait for weeks.
	minReadPause = 500 * time.Millisecond
	maxReadPause = 10 * time.Second
)

// ReadLocation reads what a decision needs of the backup location. It lists all of it only to prove that it is empty.
func ReadLocation(ctx context.Context, clock clockwork.Clock, location archive.Location, surveyor *walarchive.Surveyor) (*catalog.Catalog, error) {
	place, err := location.Open(ctx, clock)
	if err != nil {
		return nil, err
	}
	snapshots, err := surveyor.Snapshots(ctx, archive.Scheduled(place))
	if err != nil {
		return nil, err
	}
	if len(snapshots.Snapshots) > 0 {
		c, err := catalog.Recent(ctx, archive.Scheduled(place), snapshots, clock.Now())
		if err != nil || c.AnyBackup() != "" {
			return c, err
		}
	}
	return catalog.Read(ctx, place, clock.Now())
}

// readWholeLocation is ReadLocation with the whole WAL archive, and so with the ends of the timelines that have been
// succeeded.
func (m *Member) readWholeLocation(ctx context.Context, surveyor *walarchive.Surveyor) (*catalog.Catalog, error) {
	place, err := m.Backups.Open(ctx, m.Clock)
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

// readLocation reads as much of the backup location as the member needs, within a time limit.
func (m *Member) readLocation(ctx context.Context, limit time.Duration, surveyor *walarchive.Surveyor) (*catalog.Catalog, error) {
	return fsutil.Within(ctx, m.Clock, limit, func(ctx context.Context) (*catalog.Catalog, error) {
		if err := m.checkBackupDir(); err != nil {
			return nil, err
		}
		if m.needsWholeArchive() {
			return m.readWholeLocation(ctx, surveyor)
		}
		return ReadLocation(ctx, m.Clock, *m.Backups, surveyor)
	})
}

// errNoBackupDir says that the backups may be on a file system that is not mounted yet.
var errNoBackupDir = errors.New("the backup directory does not exist")

// checkBackupDir returns errNoBackupDir, if the settings need the directory. It leaves other errors to the read.
func (s *Settings) checkBackupDir() error {
	if !s.NeedsBackupDir {
		return nil
	}
	if _, err := os.Stat(s.Backups.Dir); errors.Is(err, fs.ErrNotExist) {
		return errNoBackupDir
	}
	return nil
}

// needsWholeArchive says whether the recent part of the WAL archive is not enough.
func (m *Member) needsWholeArchive() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.facts.Data == nil {
		return false
	}
	// A member that waits shows its writes that are in no backup.
	if m.phase == Waiting {
		return true
	}
	// If its cluster has continued beside another one, an operator may have dropped its timeline since.
	return len(m.facts.Data.Beside) > 0
}

// watchLocation keeps Facts.Location up to date until stop is called. A member with data keeps what it has seen while
// the location is down.
func (m *Member) watchLocation(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	slow := m.Clock.AfterFunc(maxLocationWait, func() {
		m.update(func(f *Facts) {
			if ctx.Err() == nil && f.Location.pending() {
				f.Location.Err = fmt.Errorf("no answer within %s", maxLocationWait)
			}
		})
	})
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		surveyor := new(walarchive.Surveyor)
		ends := map[archive.ID]uint64{}
		for pause := minReadPause; ; pause = min(2*pause, maxReadPause) {
			c, err := m.readLocation(ctx, readTimeout, surveyor)
			if ctx.Err() != nil {
				return
			}
			if err != nil {
				surveyor = new(walarchive.Surveyor) // a read that hangs may still use it
			}
			m.update(func(f *Facts) {
				if err == nil || f.Data == nil || f.Location.Catalog == nil {
					f.Location = Location{c, err}
				}
			})
			if err == nil {
				m.watchOtherSide(ctx, c, ends)
			}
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

// watchOtherSide sets Facts.Running. ends has where each timeline ended when the member began to wait for it.
func (m *Member) watchOtherSide(ctx context.Context, c *catalog.Catalog, ends map[archive.ID]uint64) {
	var other *catalog.Timeline
	asked := slices.Clone(m.Cluster.AdvertisePeerURLs)
	m.locked(func() {
		if m.facts.Data != nil && m.facts.wroteLast(m.decision) {
			other = c.Timeline(m.decision.Other.Timeline)
		}
		for _, p := range m.facts.Peers {
			asked = append(asked, p.url)
		}
	})
	if other == nil {
		return
	}
	ends[other.ID] = cmp.Or(ends[other.ID], other.End().Index)
	running := archive.ID(0)
	if other.End().Index > ends[other.ID] || other.Answers(ctx, asked) {
		running = other.ID
	}
	m.update(func(f *Facts) { f.Running = running })
}
