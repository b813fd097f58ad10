// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ship

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"go.uber.org/zap"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/walarchive"
)

// maxPeriods is how many periods the metrics tell.
const maxPeriods = 10

// inspection is what a listing of the location has shown of the cluster's timeline.
type inspection struct {
	// before is the position that was stored when the inspection began.
	before   walarchive.Position
	snapshot *archive.Manifest // the newest one, or nil
	files    walarchive.Files  // from the snapshot on
	fork     error             // that the pruner has seen, also before the snapshot
	err      error
	compared chan struct{}
}

// maintain inspects the location, and merges and removes files, until ctx ends. Either may take minutes, so it runs
// beside the shipping. Of the term it uses only the fields that connect the two.
func (t *term) maintain(ctx context.Context) {
	defer t.Metrics.Periods.Reset()
	defer t.Metrics.OtherTimelines.Set(0)
	defer t.Metrics.Files.Set(0)
	defer t.exportOtherSides(catalog.Side{}, nil)
	if t.surveying.lock(ctx) != nil {
		return
	}
	t.surveyor = new(walarchive.Surveyor) // another leader may have changed the files
	pruner := &walarchive.Keeper{Clock: t.Clock, Retention: t.Retention, Surveyor: t.surveyor}
	t.surveying.unlock()
	ticker := t.Clock.NewTicker(min(compareEvery*t.Interval, time.Minute))
	defer ticker.Stop()
	var last walarchive.Tidied
	for {
		select {
		case <-ticker.Chan():
			// Only a leader that has compared the location with its WAL may remove files.
			if t.inspectAndCompare(ctx, last.Contents.Files) {
				last = t.tidy(ctx, pruner, last)
			}
		case <-t.inspectNow:
			t.inspectAndCompare(ctx, last.Contents.Files)
		case <-ctx.Done():
			return
		}
	}
}

// inspectAndCompare hands an inspection to the term, and says whether the location agrees with the WAL. known are the
// files that the pruner has seen.
func (t *term) inspectAndCompare(ctx context.Context, known walarchive.Files) bool {
	before := t.position.Load()
	if before == nil || before.Timeline == 0 {
		return false
	}
	seen := &inspection{before: *before, compared: make(chan struct{})}
	known = known.Of(before.Timeline)
	_, seen.fork = known.Fork()
	seen.err = t.inspect(ctx, seen, known)
	select {
	case t.inspections <- seen:
		<-seen.compared
	case <-ctx.Done():
		return false
	}
	return seen.err == nil && t.base.known() == before.Timeline
}

// inspect fills an inspection.
func (s *Shipper) inspect(ctx context.Context, seen *inspection, known walarchive.Files) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the renewal of credentials
	place, err := s.open(ctx)
	if err != nil {
		return err
	}
	if err := s.checkClone(ctx, place); err != nil {
		return err
	}
	log := walarchive.In(place)
	id := seen.before.Timeline
	from := seen.before.Index
	if seen.snapshot, err = s.base.find(ctx, place, id); err != nil {
		return err
	}
	if seen.snapshot != nil {
		from = min(from, seen.snapshot.RaftIndex)
	}
	first := from
	for _, f := range known {
		if f.Last() >= from {
			first = min(first, f.First())
		}
	}
	if seen.files, err = log.From(ctx, id, first); err != nil || firstBefore(seen.files, seen.before.Index) <= from+1 {
		return err
	}
	// A listing beside a merge may miss both the parts and the merged file, so only a second one proves a hole.
	again, err := log.After(ctx, id, from)
	seen.files = append(seen.files, again...)
	slices.SortFunc(seen.files, func(a, b walarchive.File) int { return cmp.Compare(a.Name(), b.Name()) })
	seen.files = slices.Compact(seen.files)
	return err
}

// tidy merges and removes files. It logs why files are left, unless the last call has. After an error it returns last.
func (s *Shipper) tidy(ctx context.Context, pruner *walarchive.Keeper, last walarchive.Tidied) walarchive.Tidied {
	done, err := s.tidyOnce(ctx, pruner)
	if err != nil {
		if ctx.Err() == nil {
			s.Metrics.Failures.WithLabelValues(archive.Reason(err)).Inc()
			s.Logger.Warn("cannot merge or prune the WAL archive", zap.Error(err))
		}
		return last
	}
	for _, why := range done.Left {
		if !slices.Contains(last.Left, why) {
			s.Logger.Warn("some files of the WAL archive were not pruned", zap.String("cause", why))
		}
	}
	return done
}

func (s *Shipper) tidyOnce(ctx context.Context, pruner *walarchive.Keeper) (done walarchive.Tidied, err error) {
	if err := s.surveying.lock(ctx); err != nil {
		return done, err
	}
	defer s.surveying.unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the renewal of credentials
	if pruner.Place, err = s.open(ctx); err != nil {
		return done, err
	}
	pruner.Timeline = s.base.known()
	done, err = pruner.Tidy(ctx)
	if len(done.Removed) > 0 {
		s.Logger.Info("pruned the WAL archive", zap.Int("files", len(done.Removed)), zap.Stringer("place", pruner.Place))
	}
	if err != nil {
		return done, err
	}
	periods := slices.DeleteFunc(done.Contents.Periods(), func(p walarchive.Period) bool {
		return p.Timeline() != pruner.Timeline || len(p.Files) == 0
	})
	slices.Reverse(periods)
	s.Metrics.Periods.Reset()
	for i, p := range periods[:min(len(periods), maxPeriods)] {
		s.Metrics.Periods.WithLabelValues(strconv.Itoa(i), "from").Set(seconds(p.From().Time.UnixMilli()))
		s.Metrics.Periods.WithLabelValues(strconv.Itoa(i), "to").Set(seconds(p.To().Time.UnixMilli()))
	}
	s.Metrics.OtherTimelines.Set(float64(len(done.Others)))
	s.Metrics.Files.Set(float64(len(done.Contents.Files) + len(done.Contents.Snapshots)))
	return done, s.findOtherSides(ctx, done.Contents, pruner.Timeline)
}

// Needs implements archive.LogNeeds for the schedule, without a listing of the whole WAL archive.
func (s *Shipper) Needs(ctx context.Context, place archive.Place, snapshots []*archive.Manifest) ([]string, error) {
	if err := s.surveying.lock(ctx); err != nil {
		return nil, err
	}
	defer s.surveying.unlock()
	contents, err := s.surveyor.Survey(ctx, place)
	return s.Retention.Needed(snapshots, contents.Files), err
}
