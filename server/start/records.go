// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"time"

	"go.uber.org/zap"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/ship"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/fsutil"
)

// A start decides by records. This file writes those that the shipper does not: what a member has seen of its peers.

// askUnconnectedEvery is the time between two rounds in which a leader asks the peers that it does not lead.
const askUnconnectedEvery = 2 * time.Second

// keepRecords makes a leader record the successors among its peers, until ctx ends.
func (m *Member) keepRecords(ctx context.Context, data *Data) {
	for noted := false; ; {
		status := m.log.Status()
		if status.Leader != 0 && !noted {
			m.noteLeader()
			noted = true
		}
		if status.Lead {
			if err := m.recordSuccessors(ctx, data.MemberID); err != nil && ctx.Err() == nil {
				m.Logger.Warn("cannot record that this cluster has kept running alongside another cluster that was meant to replace it. "+
					"Retrying", zap.Error(err))
			}
		}
		pause := askUnconnectedEvery
		if !noted {
			pause = askAgain
		}
		if m.sleep(ctx, pause) != nil {
			return
		}
	}
}

func (m *Member) recordSuccessors(ctx context.Context, self archive.ID) error {
	rt, names, err := m.unconnectedPeers(self)
	if err != nil || len(names) == 0 {
		return err
	}
	me := m.Process()
	for _, other := range me.blockingClusters(m.askPeers(ctx, rt, &me, names), me.asCatalogMember()) {
		if slices.Contains(me.Beside, other.ID) {
			continue
		}
		if err := ship.RecordBeside(ctx, m.log, m.Clock.Now(), other.ID); err != nil {
			return err
		}
	}
	return nil
}

// unconnectedPeers is peersOf without the members that take raft's messages. So a healthy cluster asks nobody.
func (m *Member) unconnectedPeers(self archive.ID) (rt http.RoundTripper, names map[string]string, err error) {
	names = m.peersOf(self)
	if m.Links == nil {
		rt, err = m.Transport()
		return rt, names, err
	}
	for _, member := range m.store.Members() {
		if !m.Links.ActiveSince(member.ID).IsZero() {
			maps.DeleteFunc(names, func(_, name string) bool { return name == member.Name })
		}
	}
	return m.Links, names, nil
}

// Refused is for a member that runs, and that a peer refuses as removed. It returns nil if the member keeps running,
// and otherwise ErrRemoved or ErrRefused.
func (m *Member) Refused(ctx context.Context) error {
	me := m.Process()
	f := Facts{Settings: &m.Settings, Data: &Data{Process: me, Stored: me.asCatalogMember()}}
	m.locked(func() { // until its first leader, it has what its start has read
		if m.facts.Location.Catalog != nil && m.facts.Data.Stored != nil {
			f.Data.Stored = m.facts.Data.Stored
			f.Location = m.facts.Location
		}
	})
	if !me.Serves && m.ChecksSplitBrain() && m.Links != nil {
		f.Peers = m.askPeers(ctx, m.Links, &me, m.peersOf(me.MemberID))
	}
	switch f.afterRefusal() {
	case Leave:
		return ErrRemoved
	case Wait:
		return ErrRefused
	}
	m.reportRunning("a peer rejects this member as removed, but this member keeps running",
		"this member's own quorum has not removed it. The peer may have been recovered, or started with --force-new-cluster")
	return nil
}

// ReadSeenClusters returns Data.Seen, the other clusters that a member has waited for. A file that can't be read has
// none.
func ReadSeenClusters(dir datadir.Dir) (seen []catalog.Side) {
	text, err := os.ReadFile(dir.Rivals())
	if err != nil || json.Unmarshal(text, &seen) != nil {
		return nil
	}
	return seen
}

// saveSeen saves Data.Seen, so that the member still waits when both sides have restarted. "keelsonctl recover"
// shows their last writes from that file, so those follow every reportEvery. The caller holds mu.
func (m *Member) saveSeen(seen []catalog.Side) {
	sameSides := slices.EqualFunc(m.savedSeen, seen, func(a, b catalog.Side) bool { return a.ID == b.ID && a.Succeeds == b.Succeeds })
	current := slices.EqualFunc(m.savedSeen, seen, catalog.Side.Covers) || m.Clock.Since(m.savedSeenAt) < reportEvery
	if sameSides && current {
		return
	}
	m.savedSeen = seen
	m.savedSeenAt = m.Clock.Now()
	text, err := json.Marshal(seen)
	if err == nil {
		err = fsutil.Replace(m.Dir.Rivals(), text, 0o600)
	}
	if err != nil {
		m.Logger.Warn("cannot save the record of the other cluster that this member is waiting for. "+
			"After a restart, this member may start without waiting", zap.Error(err))
	}
}

// readServed returns the first time at which a member had a leader. last is the last one under a release that has no
// other record of having continued. Both are zero if they are not known.
func readServed(dir datadir.Dir, now time.Time) (since, last time.Time) {
	text, _ := os.ReadFile(dir.Served()) // a missing file has no times
	var first, latest int64
	if _, err := fmt.Sscan(string(text), &first, &latest); err != nil {
		return since, last
	}
	if 0 < latest && latest <= now.UnixMilli() { // a clock that was ahead proves nothing
		last = time.UnixMilli(latest)
	}
	return time.UnixMilli(first), last
}

// noteLeader is for a member that has its first leader since the start. It no longer waits for anybody.
func (m *Member) noteLeader() {
	now := m.Clock.Now()
	first := false
	m.locked(func() {
		if first = m.facts.Data.Since.IsZero(); first {
			m.facts.Data.Since = now
		}
		m.decision.Behind = false
		m.facts.Location = Location{}
	})
	_ = os.Remove(m.Dir.Rivals()) // it is usually missing
	if first {                    // no decision needs the file
		_ = os.WriteFile(m.Dir.Served(), fmt.Appendf(nil, "%20d %20d\n", now.UnixMilli(), 0), 0o600)
	}
}
