// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ship

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"keelson.io/keelson/internal/backup/catalog"
	"keelson.io/keelson/metrics"
	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/archive/timeline"
)

// A rival is another timeline in the location that is no clone, and that no timeline has succeeded. While it grows, two
// clusters accept writes. Afterwards it still makes "latest" ambiguous or wrong. Only a person knows which side counts,
// so the leader tells of a rival, and goes on.

// maxRivals is how many rivals the metrics name.
const maxRivals = 10

// rival is the end of such a timeline.
type rival struct {
	index  uint64
	stored time.Time // when that entry was stored
	looked time.Time // when it was last seen to be the end
}

// rivals is what the leader knows of them. The keeper of a term may outlast that term.
type rivals struct {
	mu     sync.Mutex
	known  map[archive.ID]rival // nil while another member leads
	logged map[archive.ID]bool
}

// watchRivals makes the metrics tell of rivals until stop is called.
func (s *Shipper) watchRivals() (stop func()) {
	begin := func(known map[archive.ID]rival) {
		s.rivals.mu.Lock()
		defer s.rivals.mu.Unlock()
		s.rivals.known = known
		s.Metrics.Rivals.Set(0)
		s.Metrics.RivalWrites.Reset()
	}
	begin(map[archive.ID]rival{})
	return func() { begin(nil) }
}

// findRivals looks for rivals in what the keeper has listed. It sends no request.
func (s *Shipper) findRivals(ctx context.Context, place archive.Place, contents timeline.Contents, id archive.ID) error {
	c, err := catalog.Recent(ctx, place, timeline.Contents{}, s.Clock.Now()) // without snapshots, it lists nothing
	if err != nil {
		return err
	}
	c.Contents = contents
	c = c.Logged()
	// Until its first snapshot, nothing in the location says which timelines this one has succeeded.
	if own := c.Timeline(id); own != nil {
		ends := rivalsOf(c, own)
		s.forgetRivalsBut(ends)
		s.noteRivals(place, ends)
	}
	return nil
}

// rivalsOf returns the ends of the rivals of a timeline.
func rivalsOf(c *catalog.Catalog, own *catalog.Timeline) map[archive.ID]timeline.Edge {
	ends := map[archive.ID]timeline.Edge{}
	for _, t := range c.Heads() {
		if t != own && !t.Cluster().IsClone() {
			ends[t.ID] = t.End()
		}
	}
	end := own.End()
	for _, f := range c.Orphans() {
		if f.Time.After(end.Time) || f.Revision > end.Revision { // "latest" is refused then
			ends[f.After.Timeline] = edgeOf(f)
		}
	}
	if own.Descent != nil {
		// The store may have come by way of a snapshot that names no timeline, and the catalog lacks those.
		maps.DeleteFunc(ends, func(id archive.ID, end timeline.Edge) bool { return end.Index <= own.Descent.Ends[id] })
	}
	return ends
}

func edgeOf(f timeline.File) timeline.Edge {
	return timeline.Edge{Index: f.Last(), Revision: f.Revision, Time: f.Time}
}

// forgetRivalsBut forgets the rivals that a person has settled.
func (s *Shipper) forgetRivalsBut(ends map[archive.ID]timeline.Edge) {
	s.rivals.mu.Lock()
	defer s.rivals.mu.Unlock()
	for id := range s.rivals.known {
		if _, stays := ends[id]; !stays {
			delete(s.rivals.known, id)
			s.Metrics.RivalWrites.DeleteLabelValues(id.String())
		}
	}
}

// noteRivals exports the ends of rivals, and logs each one that writes once.
func (s *Shipper) noteRivals(place archive.Place, ends map[archive.ID]timeline.Edge) {
	r, now := &s.rivals, s.Clock.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.known == nil {
		return
	}
	for id, end := range ends {
		r.known[id] = r.known[id].seenAt(end, now)
		if stored := r.known[id].stored; !r.logged[id] && now.Sub(stored) < metrics.RivalWritesWithin(s.Interval) {
			r.logged[id] = true
			s.Logger.Error("a second cluster stores its log in the same place: stop the wrong one, or give it a place of its own",
				zap.Stringer("place", place), zap.Stringer("its-timeline", id), zap.Time("its-last-file", stored))
		}
	}
	newestFirst := slices.SortedFunc(maps.Keys(r.known), func(a, b archive.ID) int { return r.known[b].stored.Compare(r.known[a].stored) })
	for i, id := range newestFirst {
		if i < maxRivals {
			s.Metrics.RivalWrites.WithLabelValues(id.String()).Set(seconds(r.known[id].stored.UnixMilli()))
		} else {
			s.Metrics.RivalWrites.DeleteLabelValues(id.String())
		}
	}
	s.Metrics.Rivals.Set(float64(len(r.known)))
}

// seenAt returns the rival after a look. A new file was stored between two looks, whatever the other clock says.
func (r rival) seenAt(end timeline.Edge, now time.Time) rival {
	if end.Index > r.index {
		r.index, r.stored = end.Index, end.Time
		if r.stored.Before(r.looked) {
			r.stored = r.looked
		}
	}
	if r.stored.After(now) {
		r.stored = now
	}
	r.looked = now
	return r
}
