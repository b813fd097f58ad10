// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/restore"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/internal/space"
	"keelson.io/keelson/internal/timer"
	"keelson.io/keelson/sqlstore/sqldb"
)

// stepEntries is the number of entries after which a long catch-up saves and shows how far it has come.
const stepEntries = 100_000

// errLost says that the standby's own store is missing or corrupt.
var errLost = errors.New("the standby's store is missing or corrupt")

// updater changes the files of a standby. Its user holds the standby's lock.
type updater struct {
	dir   datadir.Dir
	place archive.Place
	log   *walarchive.Log
	clock clockwork.Clock
	state
	// advanced is called after each step of a catch-up. It may be nil.
	advanced func()

	replayer *restore.Replayer // nil while the store is closed
	lost     error             // remembered, because the check of a corrupt store takes long
	// stopErasing ends the goroutine that runs while the store is open.
	stopErasing func()
}

// use makes the updater read a backup location.
func (u *updater) use(place archive.Place) {
	u.place = place
	u.log = walarchive.In(place)
}

// erasePeriod is the time between two permissions to erase deleted rows.
const erasePeriod = 250 * time.Millisecond

// setReplayer takes an open store, and lets it erase the bytes of deleted Secrets, as a member's does.
func (u *updater) setReplayer(r *restore.Replayer) {
	ctx, cancel := context.WithCancel(context.Background())
	var erasing sync.WaitGroup
	erasing.Go(func() {
		for timer.Sleep(ctx, u.clock, erasePeriod) == nil {
			if free, err := space.Free(u.dir.Data); err == nil {
				r.MakeRoom(free)
			}
		}
	})
	u.replayer = r
	u.lost = nil
	u.stopErasing = func() {
		cancel()
		erasing.Wait()
	}
}

// open opens the store, unless it is open.
func (u *updater) open(ctx context.Context) error {
	if u.replayer != nil || u.lost != nil {
		return u.lost
	}
	r, err := u.openStore(ctx, &u.state)
	if err == nil {
		u.setReplayer(r)
	} else if errors.Is(err, errLost) {
		u.lost = err
	}
	return err
}

func (u *updater) openStore(ctx context.Context, s *state) (*restore.Replayer, error) {
	path := s.store(u.dir).Store()
	if _, err := os.Stat(path); err != nil { // Open would make an empty one
		return nil, fmt.Errorf("%w: %w", errLost, err)
	}
	r, err := restore.Open(ctx, path, restore.Options{
		Base: &archive.Manifest{Name: s.Snapshot, Timeline: s.At.Timeline, Origin: archive.Origin{Time: s.Written, Flags: s.Flags}},
		From: restore.Position{Position: s.At, Revision: s.Revision, Time: s.Written},
	})
	if errors.Is(err, sqldb.ErrCorrupt) {
		return nil, fmt.Errorf("%w: %w", errLost, err)
	}
	return r, err
}

func (u *updater) close() error {
	r := u.replayer
	if r == nil {
		return nil
	}
	u.replayer = nil
	u.stopErasing()
	return r.Close(context.Background())
}

// catchUp applies all entries that the WAL archive has, and saves the state.
func (u *updater) catchUp(ctx context.Context) error {
	if u.Diverged != "" {
		return errors.New(u.Diverged)
	}
	if err := u.open(ctx); err != nil {
		return err
	}
	for {
		until := u.replayer.Position().Index + stepEntries
		err := u.replayer.Advance(ctx, u.log, catalog.Moment{Index: until}, nil)
		if err = u.saveProgress(ctx, err); err != nil || u.At.Index < until {
			return err
		}
	}
}

// saveProgress makes the store durable after a step that has ended with an error or nil, and then saves the state.
func (u *updater) saveProgress(ctx context.Context, step error) error {
	next := u.state
	at := u.replayer.Position()
	if at.Index == u.At.Index && step == nil {
		return nil
	}
	if err := u.replayer.Persist(ctx); err != nil {
		step = cmp.Or(step, err)
		_ = u.close() // it fails for the same cause; the next round opens the store again
	} else if at.Index > u.At.Index {
		next.At = at.Position
		next.Revision = at.Revision
		next.Written = at.Time
		next.Arrived = u.clock.Now()
	}
	switch {
	case errors.Is(step, walarchive.ErrForked):
		next.Fork = step.Error()
	case errors.Is(step, restore.ErrDiffers):
		next.Diverged = step.Error()
	case next.At == u.At:
		return step
	}
	u.state = next
	if u.advanced != nil {
		u.advanced()
	}
	return cmp.Or(u.save(u.dir), step)
}

// load replaces the store by that of a snapshot. The old one stays until the new one is checked and durable.
func (u *updater) load(ctx context.Context, m *archive.Manifest) error {
	// After a failed save, the state file may have named another store than u.state does.
	if err := u.save(u.dir); err != nil {
		return err
	}
	if err := u.removeOthers(u.dir); err != nil {
		return err
	}
	path, err := os.MkdirTemp(u.dir.Standby(), storePrefix)
	if err != nil {
		return err
	}
	next := state{
		Version: stateVersion, Store: filepath.Base(path), Snapshot: m.Name, Flags: m.Flags, At: walarchive.Of(m), Revision: m.Revision,
		Written: m.Time, Arrived: u.clock.Now(), Highest: max(u.Highest, u.Revision),
	}
	replayer, err := u.build(ctx, m, &next)
	if err != nil {
		return errors.Join(err, os.RemoveAll(path))
	}
	if err := next.save(u.dir); err != nil {
		return errors.Join(err, replayer.Close(ctx))
	}
	u.state = next
	u.setReplayer(replayer)
	return u.removeOthers(u.dir)
}

// build writes and opens the store of a state.
func (u *updater) build(ctx context.Context, m *archive.Manifest, s *state) (*restore.Replayer, error) {
	store := s.store(u.dir)
	if err := os.MkdirAll(store.Snap(), 0o700); err != nil {
		return nil, err
	}
	if err := restore.WriteSnapshot(ctx, u.place, m, "", store.Store()); err != nil {
		return nil, fmt.Errorf("cannot load the snapshot %s: %w", m.Name, err)
	}
	for _, path := range []string{store.Store(), store.Snap(), filepath.Dir(store.Snap()), store.Data, u.dir.Standby()} {
		if err := fsutil.Sync(path); err != nil {
			return nil, err
		}
	}
	_ = u.close() // one store at a time is in memory; the state file does not depend on the end of the old one
	return u.openStore(ctx, s)
}

// needsKey says whether only another --identity helps.
func needsKey(err error) bool {
	return errors.Is(err, archive.ErrNoKey) || errors.Is(err, walarchive.ErrSealed)
}
