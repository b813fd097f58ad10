// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"context"
	"fmt"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore/sqldb"
)

// Founding describes a new cluster whose store has content from elsewhere: a snapshot, or another datastore. All
// founders of the cluster need the same Founding, apart from the member's own id.
type Founding struct {
	disk.Identity
	// Founders are all members of the cluster, each with the JSON that etcd's log has for it.
	Founders []raft.Peer
	// Above is a revision that clients may have seen. The store continues above it, and everything before counts as
	// compacted: watches end, and controllers list their objects again. 0: the store keeps its revision and history.
	Above int64
	// Descent is the text for sqlstore.Store.Descent. It may be empty.
	Descent string
	// Verified says that the store has just passed sqldb.VerifyAndScan, so that Found need not read all of it.
	Verified bool
}

// foundingTerm is the term of the entries that add the founders, as in etcd.
const foundingTerm = 1

// Found creates a member of a new cluster in d, which must be empty or missing. writeStore writes the content of the
// store, as a keelson database, to a path at which there is no file. The members and alarms of the old cluster do not
// survive. Errors: those of writeStore and of Create.
func (d Dir) Found(ctx context.Context, f Founding, writeStore func(path string) error, logger *zap.Logger) error {
	state, err := f.state()
	if err != nil {
		return err
	}
	snapshot, err := SnapshotOf(&state, logger)
	if err != nil {
		return err
	}
	return d.Create(Start{
		Identity: f.Identity, Snapshot: snapshot,
		WriteStore: func(dir Dir) error {
			if err := writeStore(dir.Store()); err != nil {
				return err
			}
			options := sqldb.Options{Path: dir.Store(), Clock: clockwork.NewRealClock(), CallerVerifies: f.Verified}
			return sqldb.Amend(ctx, options, func(b *sqldb.Builder, old *sqldb.State) error {
				return f.amend(b, old, &state)
			})
		},
	}, logger)
}

// state returns the state of the cluster after the log's first entries have added the founders.
func (f *Founding) state() (sqldb.State, error) {
	conf := &raftpb.ConfState{AutoLeave: new(false)}
	state := sqldb.State{AppliedIndex: uint64(len(f.Founders)), AppliedTerm: foundingTerm}
	for _, p := range f.Founders {
		conf.Voters = append(conf.Voters, p.ID)
		state.Members = append(state.Members, sqldb.Member{ID: p.ID, JSON: p.Context})
	}
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(conf)
	if err != nil {
		return state, fmt.Errorf("datadir: %w", err)
	}
	state.Settings = map[string]sqldb.Setting{
		sqldb.SettingConfState: {Name: sqldb.SettingConfState, Blob: encoded},
		sqldb.SettingClusterID: {Name: sqldb.SettingClusterID, Text: types.ID(f.ClusterID).String()},
		// The new members agree on a version themselves. An older etcd would refuse the version of the old cluster.
		sqldb.SettingClusterVersion: {Name: sqldb.SettingClusterVersion},
		sqldb.SettingDowngrade:      {Name: sqldb.SettingDowngrade},
		// The new cluster will write other revisions than the old one.
		sqldb.SettingHistoryOwner: {Name: sqldb.SettingHistoryOwner},
		sqldb.SettingTimeline:     {Name: sqldb.SettingTimeline},
		sqldb.SettingDescent:      {Name: sqldb.SettingDescent, Text: f.Descent},
	}
	return state, nil
}

// CheckCluster returns an error if Found has made the store for another cluster than that of the log. The old cluster's
// log may have stayed in --wal-dir, and would be replayed over the new store. madeFor is the store's
// sqldb.SettingClusterID, empty if Found has not made it.
func (d Dir) CheckCluster(madeFor string, logOf uint64) error {
	if madeFor == "" || madeFor == types.ID(logOf).String() {
		return nil
	}
	return fmt.Errorf("the write-ahead log of the store %[1]s is not in %[2]s. That directory contains another cluster's WAL. "+
		"Set --wal-dir to the directory that this member last used, or replace the member if its WAL is lost. "+
		"If the member has not run since its restore or migration, move the files in %[2]s away, "+
		"and restore or migrate again with --wal-dir=%[2]s", d.Store(), d.WAL)
}

// amend replaces the old cluster by the new one.
func (f *Founding) amend(b *sqldb.Builder, old, founded *sqldb.State) error {
	for _, m := range old.Members {
		b.Batch.Members = append(b.Batch.Members, sqldb.MemberChange{Op: sqldb.Delete, Member: m})
	}
	for _, m := range founded.Members {
		b.Batch.Members = append(b.Batch.Members, sqldb.MemberChange{Member: m})
	}
	for _, a := range old.Alarms {
		b.Batch.Alarms = append(b.Batch.Alarms, sqldb.AlarmChange{Op: sqldb.Delete, Alarm: a})
	}
	for _, s := range founded.Settings {
		b.Batch.Settings = append(b.Batch.Settings, s)
	}
	b.Batch.AppliedIndex, b.Batch.AppliedTerm = founded.AppliedIndex, founded.AppliedTerm
	if f.Above == 0 {
		return nil
	}
	return raise(b, RaisedRevision(old.Revision, f.Above))
}

// raise lets a store continue at a revision, as etcdutl snapshot restore --bump-revision --mark-compacted does. The
// raised revision writes no key.
func raise(b *sqldb.Builder, revision int64) error {
	b.Batch.Settings = append(b.Batch.Settings, sqldb.Setting{Name: sqldb.SettingCompactScheduled, Int: revision})
	return b.Add(sqldb.Row{Revision: revision, Key: []byte{}, Value: []byte{}})
}

// Jump is the distance above a revision after which clients may have seen others. etcd's documents advise it: at 1000
// writes a second, it is the work of eleven days.
const Jump = 1_000_000_000

// margin is the distance between the highest revision that clients may have seen and the first of the restored store. A
// watch begins one above the last revision that its client has seen, and must be below the compacted revision. The rest
// is for writes of a member that still ran when its revision was asked.
const margin = 1000

// RaisedRevision returns the revision at which a store of a given revision continues above another.
func RaisedRevision(revision, above int64) int64 { return max(revision, above) + margin }
