// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"cmp"
	"context"
	"os"
	"strings"
	"time"
)

// measure updates the metrics. It must not be called with mu held.
func (s *Store) measure(ctx context.Context) {
	s.measureSize()
	since, err := s.completeSince(ctx)
	if err != nil {
		return // the next compaction tries again
	}
	crowding, err := s.crowding(ctx)
	if err != nil {
		return
	}
	s.opts.CompleteSince.Set(float64(since) / 1000)
	s.opts.Crowded.Reset()
	s.opts.CrowdedSince.Reset()
	for resource, since := range crowding {
		label := strings.ToValidUTF8(resource, "?")
		s.opts.Crowded.WithLabelValues(label).Set(1)
		s.opts.CrowdedSince.WithLabelValues(label).Set(float64(since) / 1000)
	}
}

// measureEmpty is measure for a file that was just replaced or closed. It may be called with mu held.
func (s *Store) measureEmpty() {
	s.measureSize()
	s.opts.CompleteSince.Set(0)
	s.opts.Crowded.Reset()
	s.opts.CrowdedSince.Reset()
}

// measureSize updates the metric of the history's size on the disk.
func (s *Store) measureSize() {
	size := int64(0)
	if info, err := os.Stat(s.opts.Path); err == nil {
		size = info.Size()
	}
	sizes, _ := fileSizes(s.opts.Path) // the next compaction reports the error
	for _, bytes := range sizes {
		size += bytes
	}
	s.opts.Bytes.Set(float64(size))
}

// completeSince returns the time, as TimeOf does, from which on no version is missing of the resources that have the
// general age or a longer one.
func (s *Store) completeSince(ctx context.Context) (int64, error) {
	oldest, err := s.completeFrom(ctx, func(resource string) bool {
		isResource := !strings.Contains(resource, "/")
		return isResource && !s.opts.Retention.Shorter(resource)
	})
	if err != nil {
		return 0, err
	}
	return s.TimeOf(ctx, oldest)
}

// crowding returns the resources for whose size a full history has deleted versions that are still younger than their
// age. It gives the time of each one's last loss, as TimeOf does.
func (s *Store) crowding(ctx context.Context) (map[string]int64, error) {
	rows, err := s.completeRows(ctx)
	if err != nil {
		return nil, err
	}
	crowding := map[string]int64{}
	for row, revision := range rows {
		resource, isMarker := strings.CutSuffix(row, crowdedSuffix)
		if !isMarker {
			continue
		}
		lost, err := s.TimeOf(ctx, revision)
		if err != nil {
			return nil, err
		}
		age := cmp.Or(s.opts.Retention.Of(resource), s.opts.Retention.Age) // stubs are kept even with secrets=0
		if s.opts.Clock.Since(time.UnixMilli(lost)) < age {
			crowding[resource] = lost
		}
	}
	return crowding, nil
}
