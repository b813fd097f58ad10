// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdwal

import (
	"cmp"
	"context"
	"math"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/registry"
)

// SegmentBytes is the size at which etcd begins a new segment.
const SegmentBytes = 64_000_000

// Reach says how far back a WAL goes.
type Reach struct {
	// First is the oldest entry.
	First uint64
	// Purged says that etcd has deleted older segments.
	Purged bool
	// Period is the time between that entry and the last write, or less. It is zero if it is not known.
	Period time.Duration
	// SegmentsPerDay is the --max-wals that covers a day at the rate of that period.
	SegmentsPerDay int
}

// Reach reads only the oldest segment and the newest one, because etcd needs its disk.
func (w *WAL) Reach(ctx context.Context) (Reach, error) {
	oldest, err := w.Scan(ctx, 0, 0)
	if err != nil {
		return Reach{}, err
	}
	newest, err := w.Scan(ctx, math.MaxUint64, math.MaxUint64)
	if err != nil {
		return Reach{}, err
	}
	clock, err := clockOf(ctx, oldest)
	if err = cmp.Or(err, unreadable(oldest.Damage), unreadable(newest.Damage)); err != nil {
		return Reach{}, err
	}
	files := w.Files()
	ends := files[len(files)-1].ModTime()
	begins := clock.TimeOf(0)
	full := len(files) - 1
	if begins.IsZero() { // the oldest file tells when the next one began
		begins = files[0].ModTime()
		full--
	}
	reach := Reach{First: oldest.First, Period: max(ends.Sub(begins), 0)}
	reach.Purged = !strings.HasPrefix(files[0].Name(), "0000000000000000-")
	if reach.Period > 0 {
		segments := float64(full) + float64(newest.Bytes)/SegmentBytes
		// The newest segment counts for --max-wals even while it is empty.
		reach.SegmentsPerDay = int(math.Ceil(segments*24/reach.Period.Hours())) + 1
	}
	return reach, nil
}

// clockOf returns the times of the entries of a span, by their indexes.
func clockOf(ctx context.Context, span *disk.Span) (*LeaseClock, error) {
	var renewals Renewals
	err := eachPut(ctx, span, span.Last, func(index uint64, put *pb.PutRequest) {
		if k, ok := registry.Parse(string(put.Key)); ok {
			renewals.Add(int64(index), k, put.Value)
		}
	})
	return renewals.Clock(), err
}

// ShowPeriod rounds a period down for people, such as 3h20m or 40s.
func ShowPeriod(d time.Duration) string {
	if d < time.Minute {
		return d.Truncate(time.Second).String()
	}
	return strings.TrimSuffix(d.Truncate(time.Minute).String(), "0s")
}
