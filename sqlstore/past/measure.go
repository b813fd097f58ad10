// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"cmp"
	"context"
	"database/sql"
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
	for _, resource := range crowding {
		s.opts.Crowded.WithLabelValues(strings.ToValidUTF8(resource, "?")).Set(1)
	}
}

// measureEmpty is measure for a file that was just replaced or closed. It may be called with mu held.
func (s *Store) measureEmpty() {
	s.measureSize()
	s.opts.CompleteSince.Set(0)
	s.opts.Crowded.Reset()
}

// measureSize updates the metric of the file's size. To add up the sizes of the blocks would slow a start down.
func (s *Store) measureSize() {
	size := int64(0)
	if info, err := os.Stat(s.opts.Path); err == nil {
		size = info.Size()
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

// crowding returns the resources that shorten the history. Each took more than half of the history when versions were
// deleted that are still younger than the resource's age.
func (s *Store) crowding(ctx context.Context) (resources []string, err error) {
	var markers []string
	err = s.read(ctx, func(db *sql.DB) error {
		return list(ctx, db, &markers, "SELECT resource FROM complete WHERE resource LIKE '%' || ?", crowdedSuffix)
	})
	if err != nil {
		return nil, err
	}
	for _, marker := range markers {
		revision, err := s.queryInt(ctx, "SELECT revision FROM complete WHERE resource = ?", marker)
		if err != nil {
			return nil, err
		}
		lost, err := s.TimeOf(ctx, revision)
		if err != nil {
			return nil, err
		}
		resource := strings.TrimSuffix(marker, crowdedSuffix)
		age := cmp.Or(s.opts.Retention.Of(resource), s.opts.Retention.Age) // stubs are kept even with secrets=0
		if s.opts.Clock.Since(time.UnixMilli(lost)) < age {
			resources = append(resources, resource)
		}
	}
	return resources, nil
}
