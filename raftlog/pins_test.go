// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// sending is a cluster whose leader has a snapshot under way, and a backlog of 50 entries.
type sending struct {
	*hand
	l        *Log // the leader's
	from, to uint64
	snapshot *raftpb.Message
	sent     int
	logs     *observer.ObservedLogs
}

func newSending(t *testing.T) *sending {
	t.Helper()
	smallSegments(t, 4<<10)
	s := &sending{hand: newHand(t, 1)}
	t.Cleanup(s.end)
	s.settledLeader()
	s.hold = func(m *raftpb.Message, content *StateSnapshot) {
		if s.sent++; s.sent == 1 {
			s.snapshot = m
			s.receive(m, content)
		}
	}
	s.from, s.to = s.outdate()
	s.l = s.members[s.from].l
	core, logs := observer.New(zap.WarnLevel)
	s.l.opts.Logger, s.logs = zap.New(core), logs
	s.l.opts.backlogEntries = 50
	s.l.opts.TickInterval = time.Second
	s.writes(5, 1)
	if s.sent != 1 {
		t.Fatalf("%d snapshots are under way", s.sent)
	}
	return s
}

func (s *sending) writes(n, size int) {
	for range n {
		s.written++
		s.members[s.from].Propose(s.written, payload(s.written, strings.Repeat("v", size)))
		s.ticks(1)
	}
}

func (s *sending) ticks(n int) {
	for range n {
		s.members[s.from].Tick()
		s.settle()
	}
}

// arrive ends the transfer. The receiver has yet to save the snapshot.
func (s *sending) arrive() {
	s.t.Helper()
	if err := s.members[s.to].Log().Step(s.t.Context(), s.snapshot); err != nil {
		s.t.Fatal(err)
	}
	s.l.ReportSnapshot(s.to, raft.SnapshotFinish)
}

func (s *sending) segments() int {
	s.t.Helper()
	all, err := filepath.Glob(filepath.Join(s.dirs[s.from], "member", "wal", "*.wal"))
	if err != nil {
		s.t.Fatal(err)
	}
	return len(all)
}

func (s *sending) wantCaughtUp() {
	s.t.Helper()
	s.ticks(3)
	if s.sent != 1 || !slices.Equal(s.machines[s.to].order, s.machines[s.from].order) {
		s.t.Errorf("after %d snapshots the receiver is at entry %d of %d", s.sent, s.machines[s.to].index, s.machines[s.from].index)
	}
}

func TestPinnedEntriesComeFromTheWAL(t *testing.T) {
	s := newSending(t)
	s.l.opts.backlogEntries = 10
	const pieces = piecesAhead + 4
	s.writes(pieces, pieceBytes)
	s.writes(60, 2<<10)
	if n := s.loaded(s.from); n > 0 {
		t.Errorf("%d pinned entries are in memory", n)
	}
	s.arrive()
	work(s.members[s.to])
	s.deliver(s.from)
	work(s.members[s.from])
	if n := s.l.storage.(*testStorage).reads; n != piecesAhead {
		t.Errorf("%d pieces are read at once", n)
	}
	for range 2 * pieces { // the network loses all entries that were read
		s.inbox[s.to] = slices.DeleteFunc(s.inbox[s.to], func(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgApp })
		s.beat(s.from)
	}
	s.wantCaughtUp()
	if reads := s.l.storage.(*testStorage).reads; reads > pieces+2 {
		t.Errorf("%d reads for %d pieces", reads, pieces)
	}
	if s.segments() > 8 || s.logs.Len() > 0 {
		t.Errorf("%d segments are left; warnings: %v", s.segments(), s.logs.All())
	}
}

func TestPinnedEntriesStayInMemoryOnAFullDisk(t *testing.T) {
	s := newSending(t)
	s.l.opts.ReserveBytes = math.MaxInt64
	s.writes(40, 2<<10)
	s.arrive()
	s.wantCaughtUp()
}

// The receiver of a large snapshot may catch up while it installs, and then fall behind or silent.
func TestPinOutlastsTheInstallation(t *testing.T) {
	s := newSending(t)
	s.l.transfers.byMember[s.to].bytes = 8 << 30
	s.arrive()
	s.wantCaughtUp()
	s.cut = s.to
	s.writes(100, 1<<10)
	s.ticks(20 * 60)
	s.cut = 0
	s.wantCaughtUp()
}

// Each fault frees the segments of an idle WAL, with one warning that says why.
func TestPinEnds(t *testing.T) {
	for name, c := range map[string]struct {
		reason string
		fault  func(*sending)
	}{
		"full disk": {"nearly full", func(s *sending) { s.l.opts.ReserveBytes = math.MaxInt64 }},
		"silent": {"does not answer", func(s *sending) {
			s.arrive()
			s.cut = s.to
		}},
		"hung": {"does not accept entries", func(s *sending) {
			s.arrive()
			for range 310 {
				s.beat(s.from)
			}
		}},
		"failing transfers": {"does not accept entries", func(s *sending) {
			for range 10 {
				s.l.ReportSnapshot(s.to, raft.SnapshotFailure)
				s.ticks(31)
			}
		}},
		"removed": {"", func(s *sending) {
			s.cut = s.to
			s.members[s.from].ProposeConfChange(&raftpb.ConfChange{
				Id: new(uint64(1 << 40)), Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: &s.to,
			})
		}},
		"deposed": {"", func(s *sending) { s.cut = s.from }},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSending(t)
			s.writes(100, 1<<10)
			held := s.segments()
			c.fault(s)
			s.ticks(30)
			if left := s.segments(); held < 15 || left > 6 {
				t.Errorf("%d of %d segments are left", left, held)
			}
			warnings := s.logs.FilterMessageSnippet("no longer keeping").All()
			if len(warnings) != min(len(c.reason), 1) || !strings.Contains(fmt.Sprint(warnings), c.reason) {
				t.Errorf("warnings: %v", warnings)
			}
		})
	}
}

// A member that takes no entries does not stop another one that is further on.
func TestMembersAtDifferentPlaces(t *testing.T) {
	s := newSending(t)
	const other = uint64(4)
	s.members[s.from].ProposeConfChange(&raftpb.ConfChange{
		Id: new(uint64(1 << 40)), Type: raftpb.ConfChangeAddLearnerNode.Enum(), NodeId: new(other), Context: []byte("member 4"),
	})
	s.writes(piecesAhead+4, pieceBytes)
	s.arrive()
	last := s.l.applied.Load()
	match := last - 3
	for range 10 {
		s.inbox[s.from] = append(s.inbox[s.from], &raftpb.Message{
			Type: raftpb.MsgAppResp.Enum(), From: new(other), To: &s.from, Term: new(s.l.Term()), Index: new(match),
		}, &raftpb.Message{Type: raftpb.MsgHeartbeatResp.Enum(), From: new(other), To: &s.from, Term: new(s.l.Term())})
		s.beat(s.from)
		work(s.members[s.from])
		for _, m := range s.inbox[other] {
			if m.GetIndex() == match {
				match += uint64(len(m.GetEntries()))
			}
		}
	}
	if match != last {
		t.Errorf("the other member has entry %d of %d", match, last)
	}
	s.wantCaughtUp()
}
