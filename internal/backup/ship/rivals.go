// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ship

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"keelson.io/keelson/internal/backup/catalog"
	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/archive/timeline"
	"keelson.io/keelson/sqlstore/wire"
)

// A rival is another timeline in the location that is no clone, and that no timeline has succeeded. It makes "latest"
// ambiguous or wrong. Only a person knows which side counts, so the leader tells of a rival, and goes on.

type rival struct {
	catalog.Side
	// kind is the label "side" of the metrics. It is empty for a log without a snapshot.
	kind   string
	stored time.Time // of its last file
}

// maxRivals is how many rivals the metrics name.
const maxRivals = 10

// RecordBeside records that the cluster has a leader while another one has served. Only a quorum can commit the entry.
// It tells all members, and it takes the stored log beyond the end that the other cluster has recorded, also if nobody
// writes.
func RecordBeside(ctx context.Context, log *raftlog.Log, now time.Time, other archive.ID) error {
	request := rand.Uint64() | 1
	_, err := log.ProposeInTerm(ctx, log.Term(), request, wire.BesideEntry(request, now.UnixMilli(), other.String()))
	return err
}

// findRivals looks for rivals in what the keeper has listed. It sends no request to the location.
func (s *Shipper) findRivals(ctx context.Context, contents timeline.Contents, id archive.ID) error {
	c := catalog.Of(contents, s.Clock.Now()).Logged()
	own := c.Timeline(id)
	if own == nil { // until its first snapshot, nothing in the location says which timelines it has succeeded
		return nil
	}
	me := &catalog.Member{ClusterID: own.Cluster(), Descent: own.Descent}
	var rivals []rival
	heads := c.Heads()
	for _, t := range heads {
		// The store may have come by way of a snapshot that names no timeline, and the catalog lacks those.
		if t == own || t.Cluster().IsClone() || tookOver(own, t.ID, t.End().Index) {
			continue
		}
		side := me.SideOf(t)
		kind := "other"
		if !t.Related(own) {
			kind = "foreign"
		}
		rivals = append(rivals, rival{side, kind, t.End().Time})
		s.tell(me.SideOf(own), side)
		unrecorded := side.Revision > s.Store.Revision() && !slices.Contains(s.Store.Beside(), side.ID.String())
		if unrecorded || !slices.Contains(heads, own) {
			if err := RecordBeside(ctx, s.Log, s.Clock.Now(), side.ID); err != nil {
				return err
			}
		}
	}
	for _, f := range c.Orphans() {
		hidesLatest := f.Time.After(own.End().Time) || f.Revision > own.End().Revision
		if hidesLatest && !tookOver(own, f.After.Timeline, f.Last()) {
			rivals = append(rivals, rival{Side: catalog.Side{Timeline: f.After.Timeline}, stored: f.Time})
		}
	}
	s.exportRivals(me.SideOf(own), rivals)
	return nil
}

// tookOver says whether a timeline has recorded that it succeeds another one up to an entry.
func tookOver(own *catalog.Timeline, other archive.ID, index uint64) bool {
	return own.Descent != nil && index <= own.Descent.Ends[other]
}

// exportRivals replaces the rivals of the metrics. The last ones are named.
func (s *Shipper) exportRivals(own catalog.Side, rivals []rival) {
	s.Metrics.Rivals.Set(float64(len(rivals)))
	s.Metrics.RivalWrites.Reset()
	s.Metrics.Sides.Reset()
	s.Metrics.SideWrites.Reset()
	export := func(kind string, side catalog.Side) {
		id := side.Timeline.String()
		members := strings.Join(side.Members, ",")
		s.Metrics.Sides.WithLabelValues(kind, id, members, catalog.Arguments(&s.Location)).Set(float64(side.Revision))
		s.Metrics.SideWrites.WithLabelValues(id).Set(seconds(side.Written.UnixMilli()))
	}
	for _, r := range rivals[max(len(rivals)-maxRivals, 0):] {
		s.Metrics.RivalWrites.WithLabelValues(r.Timeline.String()).Set(seconds(r.stored.UnixMilli()))
		if r.kind != "" {
			export("own", own)
			export(r.kind, r.Side)
		}
	}
}

// tell logs a rival once.
func (s *Shipper) tell(own, other catalog.Side) {
	if s.told[other.Timeline] {
		return
	}
	s.told[other.Timeline] = true
	cure := fmt.Sprintf("Choose one. To keep this one, stop the other, and run: keelsonctl snapshot prune %s --drop-log %s",
		catalog.Arguments(&s.Location), other.Timeline)
	s.Logger.Error("a second cluster stores its log in the same place: stop the wrong one, or give it a place of its own",
		zap.Stringer("this", own), zap.Stringer("other", other), zap.Stringer("its-timeline", other.Timeline), zap.String("do", cure))
}
