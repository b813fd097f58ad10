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

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/archive/timeline"
)

// minCompareLimit is the least time that a comparison may take. It needs several requests.
const minCompareLimit = 20 * time.Second

// errForked says that the place has entries of this timeline that are not this log's.
var errForked = errors.New("the place has another log under this timeline")

// compare lists the place, and finds the position and the snapshot from which the log goes on. After a fork it does so
// for a new timeline.
func (t *term) compare(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, max(2*t.Interval, minCompareLimit))
	defer cancel()
	for {
		id, since, err := t.timeline(ctx)
		if err != nil {
			return err
		}
		if id != t.at.Timeline {
			t.moveTo(timeline.Position{})
		}
		if err = t.compareTimeline(ctx, id, since); !errors.Is(err, errForked) {
			return err
		}
		t.Metrics.Forks.Inc()
		t.Logger.Error("a copy of this cluster stores its log in the same place, or this cluster was set back to an older disk: "+
			"going on under a new timeline; stop the copy, or give it a place of its own",
			zap.Stringer("place", t.place), zap.Stringer("timeline", id), zap.Error(err))
		t.abandon(id)
		t.moveTo(timeline.Position{})
	}
}

func (t *term) compareTimeline(ctx context.Context, id archive.ID, since uint64) error {
	files, err := t.list(ctx, id)
	if err != nil {
		return err
	}
	snapshot, err := t.base.find(ctx, t.place, id)
	if err != nil {
		return err
	}
	t.answered = true
	// What any leader of this cluster has stored by now was committed before this call.
	if err := t.Log.ReadIndex(ctx); err != nil {
		return err
	}
	to, end := t.target(), files.End()
	if end != nil && end.Last() > to.index {
		return fmt.Errorf("%w: this log ends at entry %d, and there is %s", errForked, to.index, end)
	}
	if snapshot != nil && snapshot.RaftIndex > to.index {
		return fmt.Errorf("%w: this log ends at entry %d, and the snapshot %s at %d", errForked, to.index, snapshot.Name, snapshot.RaftIndex)
	}
	endLost, err := t.compareFiles(files, to)
	if err != nil {
		return err
	}
	resumed, was := t.at.Timeline != 0, t.base.continued()
	switch {
	case resumed:
	case end == nil && snapshot != nil: // the retention has removed all files, or none was stored yet
		t.moveTo(timeline.Begin(id, snapshot.RaftIndex))
	case end == nil:
		t.moveTo(timeline.Begin(id, since-1))
	case endLost != nil:
		t.at = end.After
		t.skipTo(timeline.Begin(id, to.index), endLost)
	default:
		t.moveTo(end.After)
	}
	t.base.set(id, snapshot, files, t.at.Index)
	if resumed && was && !t.base.continued() {
		t.reportGap(zap.String("cause", "files or the snapshot before them were removed from the place"))
	}
	return nil
}

// list returns the files of a timeline. A listing beside a merge may miss both the parts and the merged file, so a hole
// counts only if a second listing has it too.
func (t *term) list(ctx context.Context, id archive.ID) (timeline.Files, error) {
	all, err := t.files.List(ctx)
	files := all.Of(id)
	if err != nil || t.base.leadsTo(files, t.at.Index) {
		return files, err
	}
	all, err = t.files.List(ctx)
	files = append(files, all.Of(id)...)
	slices.SortFunc(files, func(a, b timeline.File) int { return cmp.Compare(a.Name(), b.Name()) })
	return slices.Compact(files), err
}

// compareFiles returns errForked if a file has other entries than this log. The hash at the end of a file covers all
// files that lead to it, so usually only the last one is computed. endLost is why that one can't be.
func (t *term) compareFiles(files timeline.Files, to target) (endLost, err error) {
	known, agreed := t.agreed, map[timeline.Position]bool{t.at: true}
	end := files.End()
	for _, f := range slices.SortedStableFunc(slices.Values(files), func(a, b timeline.File) int { return cmp.Compare(b.Last(), a.Last()) }) {
		if !agreed[f.After] && !known[f.After] {
			at := f.Before
			err := read(disk.NewCursor(t.WALDir, f.First()), to, func(e *raftpb.Entry) bool {
				at.Add(e)
				return at.Index < f.Last()
			})
			switch {
			case err == nil && at != f.After:
				return nil, fmt.Errorf("%w: this log has other entries than %s", errForked, &f)
			case err != nil && !isLost(err):
				return nil, err
			case err != nil && f.After == end.After:
				endLost = err
			}
		}
		agreed[f.Before], agreed[f.After] = true, true
	}
	t.agreed = agreed
	return endLost, nil
}
