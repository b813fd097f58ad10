// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ship

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/sqlstore/wire"
)

// otherSide is the other side of a split brain: a timeline in the location that is no clone, and that no timeline has
// succeeded. It makes "latest" ambiguous or wrong. Only an operator knows which side counts, so the leader reports it,
// and goes on.
type otherSide struct {
	catalog.Side
	// kind is the label "side" of the metrics. It is empty for a WAL archive without a snapshot.
	kind   string
	stored time.Time // of its last file
}

// maxOtherSides is how many other sides the metrics name.
const maxOtherSides = 10

// RecordBeside records that the cluster has a leader while another one has served. Only a quorum can commit the entry.
// It tells all members, and it takes the WAL archive beyond the end that the other cluster has recorded, also if nobody
// writes.
func RecordBeside(ctx context.Context, log *raftlog.Log, now time.Time, other archive.ID) error {
	request := rand.Uint64() | 1
	_, err := log.ProposeInTerm(ctx, log.Term(), request, wire.BesideEntry(request, now.UnixMilli(), other.String()))
	return err
}

// findOtherSides looks for other sides in what the pruner has listed. It sends no request to the location.
func (s *Shipper) findOtherSides(ctx context.Context, contents walarchive.Contents, id archive.ID) error {
	c := catalog.Of(contents, s.Clock.Now()).Logged()
	own := c.Timeline(id)
	if own == nil { // until its first snapshot, nothing in the location says which timelines it has succeeded
		return nil
	}
	me := &catalog.Member{ClusterID: own.Cluster(), Descent: own.Descent}
	var others []otherSide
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
		others = append(others, otherSide{side, kind, t.End().Time})
		s.logSplitBrain(me.SideOf(own), side)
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
			others = append(others, otherSide{Side: catalog.Side{Timeline: f.After.Timeline}, stored: f.Time})
		}
	}
	s.exportOtherSides(me.SideOf(own), others)
	return nil
}

// tookOver says whether a timeline has recorded that it succeeds another one up to an entry.
func tookOver(own *catalog.Timeline, other archive.ID, index uint64) bool {
	return own.Descent != nil && index <= own.Descent.Ends[other]
}

// exportOtherSides replaces the other sides in the metrics. The last ones are named.
func (s *Shipper) exportOtherSides(own catalog.Side, others []otherSide) {
	s.Metrics.Rivals.Set(float64(len(others)))
	s.Metrics.RivalWrites.Reset()
	s.Metrics.Sides.Reset()
	s.Metrics.SideWrites.Reset()
	export := func(kind string, side catalog.Side) {
		id := side.Timeline.String()
		members := strings.Join(side.Members, ",")
		s.Metrics.Sides.WithLabelValues(kind, id, members, catalog.Arguments(&s.Location)).Set(float64(side.Revision))
		s.Metrics.SideWrites.WithLabelValues(id).Set(seconds(side.Written.UnixMilli()))
	}
	for _, r := range others[max(len(others)-maxOtherSides, 0):] {
		s.Metrics.RivalWrites.WithLabelValues(r.Timeline.String()).Set(seconds(r.stored.UnixMilli()))
		if r.kind != "" {
			export("own", own)
			export(r.kind, r.Side)
		}
	}
}

// logSplitBrain writes to the server log, once for each other side.
func (s *Shipper) logSplitBrain(own, other catalog.Side) {
	if s.logged[other.Timeline] {
		return
	}
	s.logged[other.Timeline] = true
	drop := "keelsonctl snapshot prune " + catalog.Arguments(&s.Location) + " --drop-log "
	keepOwn := "Choose one cluster. To keep this cluster and give up the other cluster's writes, stop the other cluster and run: " +
		drop + other.Timeline.String()
	keepOther := "To keep the other cluster and give up this cluster's writes, stop this cluster and run: " + drop + own.Timeline.String()
	s.Logger.Error("another cluster archives its WAL to the same backup location, which may be a split brain. "+
		"Stop the wrong cluster, or give it its own backup location",
		zap.Stringer("this", own), zap.Stringer("other", other), zap.Stringer("its-timeline", other.Timeline),
		zap.String("do", keepOwn), zap.String("or", keepOther))
}
