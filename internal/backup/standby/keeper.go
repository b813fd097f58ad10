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

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/internal/backup/catalog"
	"keelson.io/keelson/internal/backup/restore"
	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/archive/timeline"
	"keelson.io/keelson/sqlstore/sqldb"
)

// stepEntries is the number of entries after which a long catch-up saves and shows how far it has come.
const stepEntries = 100_000

// errLost says that the standby's own store is missing or damaged.
var errLost = errors.New("the standby's store is lost")

// keeper changes the files of a standby. Its user holds the standby's lock.
type keeper struct {
	dir   datadir.Dir
	place archive.Place
	log   *timeline.Log
	clock clockwork.Clock
	state
	// advanced is called after each step of a catch-up. It may be nil.
	advanced func()

	replayer *restore.Replayer // nil while the store is closed
	lost     error             // remembered, because the check of a damaged store takes long
	// stopErasing ends the goroutine that runs while the store is open.
	stopErasing func()
}

// use makes the keeper read a location.
func (k *keeper) use(place archive.Place) (err error) {
	if k.log, err = timeline.In(place); err == nil {
		k.place = place
	}
	return err
}

// erasePeriod is the time between two permissions to erase deleted rows.
const erasePeriod = 250 * time.Millisecond

// adopt takes an open store, and lets it erase the bytes of deleted Secrets, as a member's does.
func (k *keeper) adopt(r *restore.Replayer) {
	ctx, cancel := context.WithCancel(context.Background())
	var erasing sync.WaitGroup
	erasing.Go(func() {
		for pause(ctx, k.clock, erasePeriod) == nil {
			if free, err := disk.FreeBytes(k.dir.Data); err == nil {
				r.MakeRoom(int64(free))
			}
		}
	})
	k.replayer = r
	k.lost = nil
	k.stopErasing = func() {
		cancel()
		erasing.Wait()
	}
}

// open opens the store, unless it is open.
func (k *keeper) open(ctx context.Context) error {
	if k.replayer != nil || k.lost != nil {
		return k.lost
	}
	r, err := k.openStore(ctx, &k.state)
	if err == nil {
		k.adopt(r)
	} else if errors.Is(err, errLost) {
		k.lost = err
	}
	return err
}

func (k *keeper) openStore(ctx context.Context, s *state) (*restore.Replayer, error) {
	path := s.store(k.dir).Store()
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

func (k *keeper) close() error {
	r := k.replayer
	if r == nil {
		return nil
	}
	k.replayer = nil
	k.stopErasing()
	return r.Close(context.Background())
}

// catchUp applies all entries that the place has, and saves the state.
func (k *keeper) catchUp(ctx context.Context) error {
	if k.Diverged != "" {
		return errors.New(k.Diverged)
	}
	if err := k.open(ctx); err != nil {
		return err
	}
	for {
		until := k.replayer.Position().Index + stepEntries
		err := k.replayer.Advance(ctx, k.log, catalog.Moment{Index: until}, nil)
		if err = k.settle(ctx, err); err != nil || k.At.Index < until {
			return err
		}
	}
}

// settle makes the store durable after a step that has ended with an error or nil, and then saves the state.
func (k *keeper) settle(ctx context.Context, step error) error {
	next, at := k.state, k.replayer.Position()
	if at.Index == k.At.Index && step == nil {
		return nil
	}
	if err := k.replayer.Persist(ctx); err != nil {
		step = cmp.Or(step, err)
		_ = k.close() // it fails for the same cause; the next round opens the store again
	} else if at.Index > k.At.Index {
		next.At, next.Revision, next.Written, next.Arrived = at.Position, at.Revision, at.Time, k.clock.Now()
	}
	switch {
	case errors.Is(step, timeline.ErrForked):
		next.Fork = step.Error()
	case errors.Is(step, restore.ErrDiffers):
		next.Diverged = step.Error()
	case next.At == k.At:
		return step
	}
	k.state = next
	if k.advanced != nil {
		k.advanced()
	}
	return cmp.Or(k.save(k.dir), step)
}

// load replaces the store by that of a snapshot. The old one stays until the new one is checked and durable.
func (k *keeper) load(ctx context.Context, m *archive.Manifest) error {
	// After a failed save, the state file may have named another store than k.state does.
	if err := k.save(k.dir); err != nil {
		return err
	}
	if err := k.removeOthers(k.dir); err != nil {
		return err
	}
	folder, err := os.MkdirTemp(k.dir.Standby(), storePrefix)
	if err != nil {
		return err
	}
	next := state{
		Version: stateVersion, Store: filepath.Base(folder), Snapshot: m.Name, Flags: m.Flags, At: timeline.Of(m), Revision: m.Revision,
		Written: m.Time, Arrived: k.clock.Now(), Highest: max(k.Highest, k.Revision),
	}
	replayer, err := k.build(ctx, m, &next)
	if err != nil {
		return errors.Join(err, os.RemoveAll(folder))
	}
	if err := next.save(k.dir); err != nil {
		return errors.Join(err, replayer.Close(ctx))
	}
	k.state = next
	k.adopt(replayer)
	return k.removeOthers(k.dir)
}

// build writes and opens the store of a state.
func (k *keeper) build(ctx context.Context, m *archive.Manifest, s *state) (*restore.Replayer, error) {
	store := s.store(k.dir)
	if err := os.MkdirAll(store.Snap(), 0o700); err != nil {
		return nil, err
	}
	if err := restore.WriteSnapshot(ctx, k.place, m, "", store.Store()); err != nil {
		return nil, fmt.Errorf("snapshot %s: %w", m.Name, err)
	}
	for _, path := range []string{store.Store(), store.Snap(), filepath.Dir(store.Snap()), store.Data, k.dir.Standby()} {
		if err := fsutil.Sync(path); err != nil {
			return nil, err
		}
	}
	_ = k.close() // one store at a time is in memory; the state file does not depend on the end of the old one
	return k.openStore(ctx, s)
}

// needsKey says whether only another --identity helps.
func needsKey(err error) bool {
	return errors.Is(err, archive.ErrNoKey) || errors.Is(err, timeline.ErrSealed)
}
