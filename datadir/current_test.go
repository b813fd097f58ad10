// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"errors"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/sqlstore/wire"
)

// TestSharesHistory has an etcd's store at entry 10 and revision 5, and keelson's at entry 11. keelson's store counts
// only if the log has its newest write.
func TestSharesHistory(t *testing.T) {
	etcd := &sqldb.State{AppliedIndex: 10, Revision: 5}
	entry := func(index uint64, time int64, request string) *raftpb.Entry {
		return &raftpb.Entry{Index: &index, Data: wire.AppendInternal(nil, wire.EntryHeader{ID: index, Time: time}, wire.KindPut, []byte(request))}
	}
	untimed := sqldb.Row{Seq: 1, Revision: 6, Key: []byte("key"), Value: []byte("value")}
	timed := untimed
	timed.Time = 1000
	for name, test := range map[string]struct {
		newest sqldb.Row
		entry  *raftpb.Entry
		want   bool
	}{
		"the same write":              {untimed, entry(11, 0, "key value"), true},
		"another key":                 {untimed, entry(11, 0, "other value"), false},
		"another value":               {untimed, entry(11, 0, "key other"), false},
		"an entry after the store":    {untimed, entry(12, 0, "key value"), false},
		"the same time":               {timed, entry(11, 1000, "key value"), true},
		"another time":                {timed, entry(11, 2000, "key value"), false},
		"no row and a lower revision": {sqldb.Row{Revision: 4}, entry(11, 0, "key value"), false},
	} {
		own := ownStore{sqldb.State{AppliedIndex: 11, Revision: test.newest.Revision}, func() (sqldb.Row, error) { return test.newest, nil }}
		log := &disk.Recovered{Appended: []*raftpb.Entry{test.entry}}
		if got, err := New(t.TempDir(), "").sharesHistory(own, etcd, log); err != nil || got != test.want {
			t.Errorf("%s: got %t, %v", name, got, err)
		}
	}
}

// A log that ends before the store may only be incomplete. If it ends in a later term, it never had the store's entry.
func TestStoreAheadOfItsLog(t *testing.T) {
	d := New(t.TempDir(), "")
	start := Start{Identity: etcdMember().Identity, Snapshot: snapshotAt(10, 3)}
	succeed(t, start.writeLog(d, zap.NewNop()))
	for term, want := range map[uint64]error{3: errAhead, 2: errAbandoned} {
		if _, err := d.logAfter(&sqldb.State{AppliedIndex: 11, AppliedTerm: term}); !errors.Is(err, want) {
			t.Errorf("a store of term %d: got %v, want %v", term, err, want)
		}
	}
}
