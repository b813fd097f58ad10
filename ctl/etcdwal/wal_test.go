// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdwal

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/replica"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/sqldb"
)

// The WALs of these tests are of one member of one cluster, and all their entries have one term.
const self, cluster, term = 1, 9, 2

var (
	env  = &cli.Env{Streams: cli.Streams{Err: io.Discard}}
	noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantErrorWith(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want an error with %q", err, text)
	}
}

func addVoter(id uint64) proto.Message {
	member := fmt.Appendf(nil, `{"id":%d,"peerURLs":["http://localhost:%[1]d"]}`, id)
	return &raftpb.ConfChange{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: &id, Context: member}
}

// heartbeat is a node's heartbeat, which tells the time of its entry.
func heartbeat(seconds time.Duration) proto.Message {
	const lease = `{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"name":"n"},"spec":{"holderIdentity":"n","renewTime":%q}}`
	value := fmt.Appendf(nil, lease, noon.Add(seconds*time.Second).Format(time.RFC3339))
	return &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("/registry/leases/kube-node-lease/n"), Value: value}}
}

// walOf writes a WAL with an entry for each payload, from index 1 on.
func walOf(t *testing.T, commit uint64, payloads ...proto.Message) *WAL {
	t.Helper()
	var entries []*raftpb.Entry
	for i, payload := range payloads {
		data, err := proto.Marshal(payload)
		check(t, err)
		e := &raftpb.Entry{Index: new(uint64(i + 1)), Term: new(uint64(term)), Data: data}
		if _, ok := payload.(*raftpb.ConfChange); ok {
			e.Type = raftpb.EntryConfChange.Enum()
		}
		entries = append(entries, e)
	}
	dir := t.TempDir()
	id := disk.Identity{MemberID: self, ClusterID: cluster}
	log := disk.New(disk.Options{WALDir: filepath.Join(dir, "wal"), SnapDir: filepath.Join(dir, "snap"), UnsafeNoFsync: true})
	check(t, log.Create(id, nil))
	_, err := log.Open(id, 0)
	check(t, err)
	check(t, errors.Join(log.Save(&raftpb.HardState{Term: new(uint64(term)), Commit: &commit}, entries), log.Close()))
	w, err := Open(dir)
	check(t, err)
	t.Cleanup(func() { check(t, w.Close()) })
	return w
}

// snapshotAt describes a snapshot that belongs to such a WAL.
func snapshotAt(index uint64) *archive.Manifest {
	return &archive.Manifest{
		Origin:  archive.Origin{ClusterID: cluster},
		Content: archive.Content{RaftIndex: index, RaftTerm: term, Members: []archive.Member{{ID: self}}},
	}
}

func replayAfter(t *testing.T, w *WAL, index uint64) *Replay {
	t.Helper()
	r, err := w.After(t.Context(), env, snapshotAt(index))
	check(t, err)
	return r
}

func TestSnapshotOfAnotherHistory(t *testing.T) {
	w := walOf(t, 2, addVoter(self), addVoter(2))
	replayAfter(t, w, 1)
	for want, change := range map[string]func(*archive.Manifest){
		"the snapshot is from the cluster 8": func(m *archive.Manifest) { m.ClusterID = 8 },
		"and 3 in the snapshot":              func(m *archive.Manifest) { m.RaftTerm = 3 },
		// The WAL adds its own member before the snapshot, and only another member after it.
		"is not in the snapshot's cluster": func(m *archive.Manifest) { m.Members[0].ID = 3 },
	} {
		m := snapshotAt(1)
		change(m)
		_, err := w.After(t.Context(), env, m)
		wantErrorWith(t, err, want)
	}
}

func TestLocalWALOfAnotherCluster(t *testing.T) {
	_, err := OpenLocal(env, walOf(t, 1, addVoter(self)).Dir, cluster+1)
	wantErrorWith(t, err, "belongs to another cluster")
}

func TestPointsInTimeThatTheFilesDoNotHave(t *testing.T) {
	w := walOf(t, 4, addVoter(self), heartbeat(0), heartbeat(10), heartbeat(20))
	check(t, replayAfter(t, w, 2).RestoreTo(t.Context(), catalog.Moment{Time: noon.Add(10 * time.Second)}))
	for _, test := range []struct {
		at   catalog.Moment
		want string
	}{
		{catalog.Moment{Index: 1}, "Use an older snapshot"},
		{catalog.Moment{Time: noon.Add(-time.Hour)}, "Use an older snapshot"},
		{catalog.Moment{Time: noon.Add(time.Hour)}, "Pass an earlier point in time"},
	} {
		wantErrorWith(t, replayAfter(t, w, 2).RestoreTo(t.Context(), test.at), test.want)
	}
}

func TestAdviceNamesOtherMembersOnlyIfThereMayBeAny(t *testing.T) {
	removal := &raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: new(uint64(2))}
	for name, test := range map[string]struct {
		later      []proto.Message
		commit     uint64
		singleNode bool
	}{
		"no change":                {[]proto.Message{heartbeat(0)}, 2, true},
		"a join":                   {[]proto.Message{heartbeat(0), addVoter(2)}, 3, false},
		"a join without a commit":  {[]proto.Message{heartbeat(0), addVoter(2)}, 2, false},
		"a removal":                {[]proto.Message{addVoter(2), removal}, 3, true},
		"a removal without commit": {[]proto.Message{addVoter(2), removal}, 2, false},
	} {
		r := replayAfter(t, walOf(t, test.commit, append([]proto.Message{addVoter(self)}, test.later...)...), 1)
		r.span.Damage = new(disk.CorruptError)
		r.check = newRevisionCheck(5)
		r.check.mismatch(10, &pb.Compare{Key: []byte("key")}, "which the replay has not reached")
		for _, err := range []error{r.RestoreTo(t.Context(), catalog.Moment{}), r.judgeRevisions(5)} {
			if err == nil || strings.Contains(err.Error(), "another member") == test.singleNode {
				t.Errorf("with %s, the error is: %v", name, err)
			}
		}
	}
}

// The last entry of each WAL is not known to be committed.
func TestEntryThatMayStillBeReplaced(t *testing.T) {
	for name, test := range map[string]struct {
		voters            []uint64
		restores, corrupt bool
		applied           bool
	}{
		"the only member":              {voters: []uint64{self}, applied: true},
		"one of two members":           {voters: []uint64{self, 2}},
		"the only member is another":   {voters: []uint64{2}},
		"a restore":                    {voters: []uint64{self, 2}, restores: true, applied: true},
		"a restore from a corrupt WAL": {voters: []uint64{self}, restores: true, corrupt: true},
	} {
		var payloads []proto.Message
		for _, id := range test.voters {
			payloads = append(payloads, addVoter(id))
		}
		commit := uint64(len(payloads))
		r := replayAfter(t, walOf(t, commit, append(payloads, heartbeat(0))...), 0)
		r.restores = test.restores
		if test.corrupt { // the unreadable part may have replaced the entry
			r.span.Damage = new(disk.CorruptError)
		}
		to, err := replica.OpenReplayer(t.Context(), replica.ReplayOptions{
			Store:       sqlstore.Options{DB: sqldb.Options{Path: filepath.Join(t.TempDir(), "db"), Clock: clockwork.NewRealClock()}},
			MaxLearners: 1,
		})
		check(t, err)
		check(t, errors.Join(r.applyEntries(t.Context(), to, commit, r.hasReached), to.Close(context.Background())))
		if applied := to.Applied() > commit; applied != test.applied {
			t.Errorf("%s: the replay ends at entry %d, and %d is committed", name, to.Applied(), commit)
		}
	}
}

// A leader of a later term may have committed another entry at the same index.
func TestRunningEtcdConfirmsOnlyEntriesOfItsTerm(t *testing.T) {
	r := replayAfter(t, walOf(t, 1, addVoter(self), heartbeat(0)), 0)
	for etcdTerm, want := range map[uint64]uint64{term: 2, term + 1: 0} {
		etcd := running{status: &pb.StatusResponse{RaftAppliedIndex: 2, RaftTerm: etcdTerm}}
		if got := etcd.committed(r.span); got != want {
			t.Errorf("an etcd in term %d confirms entry %d, want %d", etcdTerm, got, want)
		}
	}
}

// If rows of the base are missing, even the confirmed revisions are of a state that never existed.
func TestSalvagedBaseMustStayInStep(t *testing.T) {
	r := Replay{check: newRevisionCheck(5), until: catalog.Moment{Revision: 5}}
	r.check.mismatch(10, &pb.Compare{Key: []byte("key")}, "which the replay has not reached")
	check(t, r.judgeRevisions(5))
	r.BaseIsSalvaged = true
	wantErrorWith(t, r.judgeRevisions(5), "the salvaged rows may be incomplete")
}
