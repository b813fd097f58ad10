// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ship

import (
	"context"
	"slices"
	"strconv"
	"time"

	"go.uber.org/zap"

	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/archive/timeline"
)

// maxPeriods is how many periods the metrics tell.
const maxPeriods = 10

// tidy merges and removes files until ctx ends, while this member leads. It may take minutes, so it runs beside the
// shipping. It pauses for as long as lies between two comparisons, but not for more than a minute.
func (s *Shipper) tidy(ctx context.Context) {
	keeper := &timeline.Keeper{Clock: s.Clock, Retention: s.Retention}
	ticker := s.Clock.NewTicker(min(compareEvery*s.Interval, time.Minute))
	defer ticker.Stop()
	var told []string
	for {
		select {
		case <-ticker.Chan():
		case <-ctx.Done():
			return
		}
		// Only a leader knows the place, and only one that has compared it with its log may remove files.
		if keeper.Timeline = s.base.known(); keeper.Timeline == 0 {
			s.Metrics.Periods.Reset()
			s.Metrics.OtherTimelines.Set(0)
			continue
		}
		left, err := s.tidyOnce(ctx, keeper)
		if err != nil && ctx.Err() == nil {
			s.Metrics.Failures.WithLabelValues(archive.Reason(err)).Inc()
			s.Logger.Warn("cannot merge or prune the stored log", zap.Error(err))
			continue
		}
		for _, why := range left {
			if !slices.Contains(told, why) {
				s.Logger.Warn("some files of the stored log are not pruned", zap.String("cause", why))
			}
		}
		told = left
	}
}

// tidyOnce returns why files are left.
func (s *Shipper) tidyOnce(ctx context.Context, keeper *timeline.Keeper) (left []string, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the renewal of credentials
	if keeper.Place, err = s.Location.OpenContext(ctx, s.Clock); err != nil {
		return nil, err
	}
	done, err := keeper.Tidy(ctx)
	if len(done.Removed) > 0 {
		s.Logger.Info("pruned the stored log", zap.Int("files", len(done.Removed)), zap.Stringer("place", keeper.Place))
	}
	if err != nil {
		return nil, err
	}
	periods := slices.DeleteFunc(done.Contents.Periods(), func(p timeline.Period) bool {
		return p.Timeline() != keeper.Timeline || len(p.Files) == 0
	})
	slices.Reverse(periods)
	s.Metrics.Periods.Reset()
	for i, p := range periods[:min(len(periods), maxPeriods)] {
		s.Metrics.Periods.WithLabelValues(strconv.Itoa(i), "from").Set(seconds(p.From().Time.UnixMilli()))
		s.Metrics.Periods.WithLabelValues(strconv.Itoa(i), "to").Set(seconds(p.To().Time.UnixMilli()))
	}
	s.Metrics.OtherTimelines.Set(float64(len(done.Others)))
	return done.Left, nil
}
