// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"slices"
	"strconv"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/sqlstore/wire"
)

func TestTimelineEntryIsEtcds(t *testing.T) {
	data := wire.DescentEntry(7, 1234, "abc", "")
	var r pb.InternalRaftRequest
	if err := proto.Unmarshal(data, &r); err != nil || r.Header.GetID() != 7 || r.LeaseCheckpoint == nil || len(r.LeaseCheckpoint.Checkpoints) > 0 {
		t.Errorf("etcd reads %v: %v", &r, err)
	}
	if id, at := wire.EntryTimeline(data), wire.EntryTime(data); id != "abc" || at != 1234 {
		t.Errorf("the entry has the timeline %q and the time %d", id, at)
	}
}

// TestBeside covers that the record is an etcd's empty checkpoint, moves no revision, is bounded, and is durable.
func TestBeside(t *testing.T) {
	var r pb.InternalRaftRequest
	if err := proto.Unmarshal(wire.BesideEntry(7, 1, "abc"), &r); err != nil || r.LeaseCheckpoint == nil || len(r.LeaseCheckpoint.Checkpoints) > 0 {
		t.Errorf("etcd reads %v: %v", &r, err)
	}
	f := newFixture(t, nil)
	var want []string
	for i := range 2 * (maxBeside + 1) {
		other := strconv.Itoa(i / 2)
		f.index++
		if _, err := f.store.Apply([]Entry{{Index: f.index, Term: 1, Data: wire.BesideEntry(1, 1, other)}}, nil); err != nil {
			t.Fatal(err)
		}
		want = slices.Compact(append(want, other))
	}
	f.reopen()
	if id, _ := f.store.Timeline(); !slices.Equal(f.store.Beside(), want[1:]) || f.store.Revision() != 1 || id != "" {
		t.Errorf("the store has %q, revision %d and the timeline %q", f.store.Beside(), f.store.Revision(), id)
	}
}

// TestTimelineEnds changes a store as this release does, and as one that knows no timelines.
func TestTimelineEnds(t *testing.T) {
	remove := func(forced bool) func(*fixture) {
		return func(f *fixture) {
			if err := f.store.ApplyMembership(f.index+1, 1, MembershipChange{Remove: 2, Forced: forced}); err != nil {
				f.t.Fatal(err)
			}
		}
	}
	amend := func(change func(*sqldb.Batch)) func(*fixture) {
		return func(f *fixture) {
			if err := f.store.Close(t.Context()); err != nil {
				f.t.Fatal(err)
			}
			err := sqldb.Amend(t.Context(), f.opts.DB, func(b *sqldb.Builder, old *sqldb.State) error {
				b.Batch.AppliedIndex = old.AppliedIndex
				b.Batch.AppliedTerm = old.AppliedTerm
				change(b.Batch)
				return nil
			})
			if err != nil {
				f.t.Fatal(err)
			}
			f.open()
		}
	}
	for name, test := range map[string]struct {
		change func(*fixture)
		want   string
	}{
		"nothing":                 {func(*fixture) {}, "abc"},
		"a checkpoint of leases":  {func(f *fixture) { f.must(&pb.InternalRaftRequest{LeaseCheckpoint: &pb.LeaseCheckpointRequest{}}) }, "abc"},
		"a removal":               {remove(false), "abc"},
		"a forced removal":        {remove(true), ""},
		"an older release's":      {amend(func(b *sqldb.Batch) { b.Members = []sqldb.MemberChange{{Member: sqldb.Member{ID: 2, Removed: true}}} }), ""},
		"its restore":             {amend(func(b *sqldb.Batch) { b.AppliedIndex = 1 }), ""},
		"its restore, and writes": {amend(func(b *sqldb.Batch) { b.Settings = []sqldb.Setting{{Name: sqldb.SettingClusterID, Text: "c1"}} }), ""},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, nil)
			f.index = 3
			if _, err := f.store.Apply([]Entry{{Index: 3, Term: 1, Data: wire.DescentEntry(1, 1, "abc", "")}}, nil); err != nil {
				t.Fatal(err)
			}
			test.change(f)
			for range 2 {
				if id, _ := f.store.Timeline(); id != test.want {
					t.Fatalf("the timeline is %q, want %q", id, test.want)
				}
				f.index, _ = f.store.Applied()
				for range 5 {
					f.must(put("key", "value"))
				}
				f.reopen()
			}
		})
	}
}
