// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/raftlog/disk"
)

// The WAL of withBacklog has committed entries up to backlogCommit, and two more.
const (
	backlogCommit = 100
	backlogLast   = backlogCommit + 2
)

// withBacklog returns the options of one of two voters, whose WAL has proposals of 1000 bytes. Term 3 has replaced
// those from entry 50 on, beginning with the addition of a learner. A proposal's ID is 1000 times its term plus
// its index.
func withBacklog(t *testing.T) Options {
	t.Helper()
	smallSegments(t, 16<<10)
	dir := t.TempDir()
	opts := soloOptions(dir)
	opts.Peers = append(opts.Peers, raft.Peer{ID: testMember + 1})
	proposals := func(term, first, last uint64) (entries []*raftpb.Entry) {
		for i := first; i <= last; i++ {
			entries = append(entries, &raftpb.Entry{Index: new(i), Term: new(term), Data: payload(1000*term+i, strings.Repeat("x", 992))})
		}
		return entries
	}
	founding, foundingErr := opts.founding()
	change, changeErr := proto.Marshal(&raftpb.ConfChange{Type: raftpb.ConfChangeAddLearnerNode.Enum(), NodeId: new(uint64(9))})
	later := proposals(3, 50, backlogLast)
	later[0].Type, later[0].Data = raftpb.EntryConfChange.Enum(), change

	s := newTestStorage(dir)
	id := disk.Identity{MemberID: testMember, ClusterID: testCluster}
	if err := errors.Join(foundingErr, changeErr, s.Create(id, founding)); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Open(id, 0); err != nil {
		t.Fatal(err)
	}
	err := errors.Join(
		s.Save(&raftpb.HardState{Term: new(uint64(2)), Commit: new(uint64(40))}, proposals(2, 3, 150)),
		s.Save(&raftpb.HardState{Term: new(uint64(3)), Commit: new(uint64(backlogCommit))}, later),
		s.Close(),
	)
	if err != nil {
		t.Fatal(err)
	}
	return opts
}

// openIdle opens a log without its goroutines, so that only the start itself applies entries.
func openIdle(t *testing.T, opts Options, m *machine) *Log {
	t.Helper()
	l, err := prepare(opts, m)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		l.cancel()
		if err := l.storage.Close(); err != nil {
			t.Error(err)
		}
	})
	return l
}

func TestLongBacklogIsReplayedFromWAL(t *testing.T) {
	var want []uint64
	for i := uint64(3); i < 50; i++ {
		want = append(want, 2000+i)
	}
	for i := uint64(51); i <= backlogCommit; i++ {
		want = append(want, 3000+i)
	}
	for name, limit := range map[string]func(*Options){
		"bytes":   func(o *Options) { o.BacklogBytes = 10_000 },
		"entries": func(o *Options) { o.backlogEntries = 10 },
	} {
		t.Run(name, func(t *testing.T) {
			opts, m := withBacklog(t), newMachine()
			opts.SnapshotCatchUpBytes = 5000
			limit(&opts)
			l := openIdle(t, opts, m)
			if !slices.Equal(m.order, want) {
				t.Errorf("the proposals %v are applied, want %v", m.order, want)
			}
			for _, conf := range []*raftpb.ConfState{m.conf, l.conf, l.mem.conf} {
				if len(conf.GetVoters()) != 2 || !slices.Equal(conf.GetLearners(), []uint64{9}) {
					t.Errorf("the configuration is %v", conf)
				}
			}
			first, firstErr := l.whole.FirstIndex()
			last, term, lastErr := l.LastEntry()
			if err := errors.Join(firstErr, lastErr); err != nil || first != backlogCommit-4 || last != backlogLast || term != 3 {
				t.Errorf("raft has the entries %d to %d, the last of term %d: %v", first, last, term, err)
			}
		})
	}
}

// A member whose store is stuck has a full backlog, and a little more after a restart. It must start without its store.
func TestFullBacklogIsLeftToApplier(t *testing.T) {
	opts, m := withBacklog(t), newMachine()
	opts.BacklogBytes = 80_000
	if l := openIdle(t, opts, m); m.index != 0 || l.unapplied.bytes < opts.BacklogBytes {
		t.Errorf("the start has applied %d entries, and left %d bytes", m.index, l.unapplied.bytes)
	}
}

// Restarted members keep only their newest entries. A follower gets those, or a snapshot if it needs older ones.
func TestFollowerCatchesUpAfterReplay(t *testing.T) {
	const keeps = 20
	for _, missed := range []int{keeps / 2, 2 * keeps} {
		t.Run(fmt.Sprint(missed), func(t *testing.T) {
			c := newClusterOf(t, members, func(_ uint64, o *Options) { o.SnapshotCatchUpEntries, o.backlogEntries = keeps, 30 })
			defer c.stopAll()
			want := make(map[uint64]string)
			c.fill(want, 100, 60)
			c.equal(want)
			if _, err := c.machines[3].Persist(t.Context()); err != nil {
				t.Fatal(err)
			}
			c.crash(3)
			c.fill(want, 200, missed)
			for _, id := range members[:2] {
				c.crash(id)
			}
			for _, id := range members {
				c.restart(id)
			}
			c.fill(want, 300, 1)
			c.equal(want)
			if restores := c.machines[3].restoreCount(); (restores > 0) != (missed > keeps) {
				t.Errorf("the follower has received %d snapshots", restores)
			}
		})
	}
}
