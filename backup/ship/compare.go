// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ship

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/walarchive"
)

// minResumeLimit is the least time that a leader may take to find the end of the WAL archive. That needs several
// requests.
const minResumeLimit = 20 * time.Second

// errForked says that the location has entries of this timeline that are not in this member's WAL.
var errForked = errors.New("the backups of this timeline contain entries that are not in this member's WAL")

// resume finds the position from which archiving goes on. After a fork it does so for a new timeline.
func (t *term) resume(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, max(2*t.Interval, minResumeLimit))
	defer cancel()
	if err := t.checkClone(ctx, t.place); err != nil {
		return err
	}
	for {
		id, since, err := t.timeline(ctx, t.place)
		if err != nil {
			return err
		}
		if err := t.resumeTimeline(ctx, id, since); !errors.Is(err, errForked) {
			return err
		} else if err := t.leave(ctx, id, err); err != nil {
			return err
		}
	}
}

// checkClone returns archive.ErrClone if this cluster is a clone, and the location has another cluster's backups.
func (s *Shipper) checkClone(ctx context.Context, place archive.Place) error {
	if !s.cluster().IsClone() {
		return nil
	}
	snapshots, err := archive.List(ctx, place)
	if err != nil {
		return err
	}
	return archive.CheckClone(s.cluster(), place, snapshots)
}

// leave gives up a timeline that has forked.
func (t *term) leave(ctx context.Context, id archive.ID, fork error) error {
	t.Metrics.Forks.Inc()
	t.Logger.Error("a copy of this cluster archives its WAL to the same backup location, "+
		"or this cluster was rolled back to an older disk. WAL archiving continues under a new timeline. "+
		"Stop the copy, or give it its own backup location",
		zap.String("place", t.where), zap.Stringer("timeline", id), zap.Error(fork))
	t.moveTo(walarchive.Position{})
	return t.abandon(ctx, id)
}

func (t *term) resumeTimeline(ctx context.Context, id archive.ID, since uint64) error {
	applied, _ := t.Store.Applied()
	files, err := t.files.After(ctx, id, applied)
	if err != nil {
		return err
	}
	var snapshot *archive.Manifest
	if len(files) == 0 {
		if snapshot, err = t.base.find(ctx, t.place, id); err != nil {
			return err
		}
	}
	t.answered = true
	if err := t.checkAgainst(ctx, files, snapshot); err != nil {
		return err
	}
	switch end := files.End(); {
	case end != nil: // the next entries may be in the segments, although those of the file are not
		t.moveTo(end.After)
	case snapshot != nil: // somebody has removed all files, or none was stored yet
		t.moveTo(walarchive.Begin(id, snapshot.RaftIndex))
	default:
		t.moveTo(walarchive.Begin(id, since-1))
	}
	return nil
}

// compare acts on an inspection of the location.
func (t *term) compare(ctx context.Context, seen *inspection) error {
	if errors.Is(seen.err, archive.ErrClone) {
		t.moveTo(walarchive.Position{}) // nothing is stored before resume has checked again
	}
	if seen.err != nil || seen.before.Timeline != t.at.Timeline || seen.before.Origin != t.at.Origin {
		return seen.err
	}
	checking, cancel := context.WithTimeout(ctx, minResumeLimit)
	defer cancel()
	err := t.checkAgainst(checking, seen.files, seen.snapshot)
	if err == nil && seen.fork != nil {
		err = fmt.Errorf("%w: %w", errForked, seen.fork)
	}
	if errors.Is(err, errForked) {
		if err := t.leave(checking, t.at.Timeline, err); err != nil {
			return err
		}
		return t.step(ctx)
	} else if err != nil {
		return err
	}
	last := seen.before.Index
	if seen.snapshot == nil { // only the end was listed, and the first snapshot may be on its way with an earlier entry
		last = t.resumed
	}
	was := t.base.continued()
	t.base.set(t.at.Timeline, seen.snapshot, seen.files, last)
	if was && !t.base.continued() {
		t.reportGap(zap.String("cause", "WAL archive files, or the snapshot before them, were removed from the backup location"))
	}
	t.exportComplete()
	return nil
}

// checkAgainst returns errForked unless this member's WAL has all entries of some files and of a snapshot, which may be
// nil.
func (t *term) checkAgainst(ctx context.Context, files walarchive.Files, snapshot *archive.Manifest) error {
	// What any leader of this cluster has stored by now was committed before this call.
	if err := t.Log.ReadIndex(ctx); err != nil {
		return err
	}
	to := t.target()
	end := files.End()
	if end != nil && end.Last() > to.index {
		return fmt.Errorf("%w: this member's WAL ends at entry %d, but the WAL archive contains %s", errForked, to.index, end)
	}
	if snapshot != nil && snapshot.RaftIndex > to.index {
		return fmt.Errorf("%w: this member's WAL ends at entry %d, but the snapshot %s ends at entry %d",
			errForked, to.index, snapshot.Name, snapshot.RaftIndex)
	}
	// The hash at the end of a file covers all files that lead to it, so usually only the last one is computed.
	known := t.agreed
	agreed := map[walarchive.Position]bool{t.at: true}
	for _, f := range slices.SortedStableFunc(slices.Values(files), func(a, b walarchive.File) int { return cmp.Compare(b.Last(), a.Last()) }) {
		if !agreed[f.After] && !known[f.After] {
			if err := t.compareFile(&f, to); err != nil && !isLost(err) {
				return err
			}
		}
		agreed[f.Before] = true
		agreed[f.After] = true
	}
	t.agreed = agreed
	return nil
}
