// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package spare

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/datadir"
)

// Snapshot is a spare snapshot.
type Snapshot struct {
	*archive.Manifest
	// Path names it for a restore.
	Path string
}

// List returns the spare snapshots of a member that have their hash, the oldest first.
func List(ctx context.Context, dir datadir.Dir) (sound []Snapshot, _ error) {
	place, err := open(ctx, dir)
	if err != nil {
		return nil, err
	}
	all, err := archive.List(ctx, place)
	if err != nil {
		return nil, err
	}
	for _, s := range all {
		m, err := archive.ReadManifest(ctx, place, s.Name)
		if err == nil {
			err = m.ReadBack(ctx, place)
		}
		if err == nil {
			sound = append(sound, Snapshot{m, filepath.Join(dir.Spare(), m.Name)})
		} else if !errors.Is(err, archive.ErrDamaged) && !errors.Is(err, archive.ErrNewer) {
			return nil, err
		}
	}
	// Many small machines start with a wrong clock.
	slices.SortStableFunc(sound, func(a, b Snapshot) int { return cmp.Compare(a.RaftIndex, b.RaftIndex) })
	return sound, nil
}

func open(ctx context.Context, dir datadir.Dir) (archive.Place, error) {
	path, err := filepath.Abs(dir.Spare()) // a relative name might look like a URL
	if err != nil {
		return archive.Place{}, err
	}
	return archive.Location{Dir: path}.Open(ctx, clockwork.NewRealClock())
}
