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
	"keelson.io/keelson/metrics"
	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/archive/timeline"
	"keelson.io/keelson/sqlstore/wire"
)

// A rival is another timeline in the location that is no clone, and that no timeline has succeeded. It makes "latest"
// ambiguous or wrong. Only a person knows which side counts, so the leader tells of a rival, and goes on.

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
	var rivals []metrics.Rival
	heads := c.Heads()
	for _, t := range heads {
		// The store may have come by way of a snapshot that names no timeline, and the catalog lacks those.
		if t == own || t.Cluster().IsClone() || tookOver(own, t.ID, t.End().Index) {
			continue
		}
		side := me.SideOf(t)
		rivals = append(rivals, metrics.Rival{
			Timeline: t.ID.String(), Stored: t.End().Time, Sides: [2]metrics.Side{s.export(me.SideOf(own)), s.export(side)}, Foreign: !t.Related(own),
		})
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
			rivals = append(rivals, metrics.Rival{Timeline: f.After.Timeline.String(), Stored: f.Time})
		}
	}
	s.Metrics.SetRivals(rivals)
	return nil
}

// tookOver says whether a timeline has recorded that it succeeds another one up to an entry.
func tookOver(own *catalog.Timeline, other archive.ID, index uint64) bool {
	return own.Descent != nil && index <= own.Descent.Ends[other]
}

func (s *Shipper) export(side catalog.Side) metrics.Side {
	return metrics.Side{
		Timeline: side.Timeline.String(), Members: strings.Join(side.Members, ","), Location: catalog.Arguments(&s.Location),
		Revision: side.Revision, Written: side.Written,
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
