// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"context"
	"errors"
	"fmt"

	"github.com/coreos/go-semver/semver"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore/sqldb"
)

var (
	// ErrNoStore says that a directory holds no keelson store.
	ErrNoStore = errors.New("the directory contains no keelson store")
	// ErrNewer says that etcd's store is the current one, and not keelson's.
	ErrNewer = errors.New("etcd's store is newer than keelson's")
	// ErrVersion says that a member can't be given to an etcd of the wanted version.
	ErrVersion = errors.New("the member cannot be rolled back to this etcd version")
)

var errNoVersion = errors.New("--etcd-version is missing, and etcd 3.6 and 3.5 would reject this store, because its cluster version is 3.7. " +
	"Run the command again with the version of the etcd that you will start: --etcd-version 3.7, --etcd-version 3.6 or --etcd-version 3.5")

// leaving is a keelson member on its way to etcd: its store, and the log from there on.
type leaving struct {
	db      *sqldb.DB
	content *sqldb.Copy
	// state and entries are the log's last state, and what follows the store's last entry.
	disk.Identity
	state   *raftpb.HardState
	entries []*raftpb.Entry
	// snapshot is the store's place in the log, with the membership in etcd's form.
	snapshot *raftpb.Snapshot
}

// openLeaving opens the member's current store, or a copy of it, for an etcd of a version. It only reads the log. The
// caller holds the directory's lock.
func (d Dir) openLeaving(ctx context.Context, store sqldb.Options, version string, logger *zap.Logger) (m *leaving, err error) {
	m = new(leaving)
	defer func() {
		if err != nil {
			err = errors.Join(err, m.close())
		}
	}()
	if m.db, err = sqldb.Open(ctx, store); err != nil {
		return m, err
	}
	if m.content, err = m.db.Copy(ctx); err != nil {
		return m, err
	}
	if err = limitVersion(&m.content.State, version); err != nil {
		return m, fmt.Errorf("%s: %w", d.Data, err)
	}
	if m.snapshot, err = SnapshotOf(&m.content.State, logger); err != nil {
		return m, err
	}
	if err = m.readLog(d); err != nil {
		return m, err
	}
	if version == "" {
		return m, checkWithoutVersion(&m.content.State, m.entries)
	}
	return m, checkEntries(m.entries, version)
}

// readLog reads the log, which must continue the store.
func (m *leaving) readLog(d Dir) error {
	applied := m.content.State.AppliedIndex
	newest, _, err := disk.NewestSnapshot(d.WAL)
	if err != nil {
		return err
	}
	if applied == 0 || newest > applied { // etcd replays from the newest snapshot
		return fmt.Errorf("the store %s contains entries up to %d, but the WAL in %s records a raft snapshot at entry %d, "+
			"so the store is not up to date with this WAL. Pass --wal-dir if the member uses that flag. "+
			"Otherwise, start keelson on the data directory, stop it, and retry",
			d.Store(), applied, d.WAL, newest)
	}
	log, err := d.logAfter(&m.content.State)
	if err != nil {
		return d.misfit(d.Store(), err)
	}
	m.Identity, m.state = log.Identity, log.HardState
	m.entries, err = log.Entries(applied)
	return err
}

// close closes what is open.
func (m *leaving) close() error {
	var errs []error
	if m.content != nil {
		errs = append(errs, m.content.Close())
	}
	if m.db != nil {
		errs = append(errs, m.db.Close(context.Background()))
	}
	return errors.Join(errs...)
}

// limitVersion makes a state one of a cluster that is not later than version. An etcd refuses a later one.
func limitVersion(state *sqldb.State, version string) error {
	later, err := needsDowngrade(state, version)
	if later && err == nil {
		state.Settings[sqldb.SettingClusterVersion] = sqldb.Setting{Name: sqldb.SettingClusterVersion, Text: version + ".0"}
	}
	return err
}

// CheckVersion returns the error that GiveBack would have for an etcd of a version.
func (m *Member) CheckVersion(version string) error {
	_, err := needsDowngrade(&m.State, version)
	return err
}

// CheckVersion returns the error that GiveBack would have for an etcd of a version, because of the store or the log.
func (s *Stopped) CheckVersion(version string) error {
	if err := s.Member.CheckVersion(version); err != nil {
		return err
	}
	return checkEntries(s.Entries, version)
}

// CheckWithoutVersion returns the error that GiveBack would have for an empty version.
func (s *Stopped) CheckWithoutVersion() error {
	if s.Kind != Keelson {
		return nil // there is nothing to convert
	}
	return checkWithoutVersion(&s.State, s.Entries)
}

// lastOlderEtcd is the newest minor version of etcd that is older than keelson's own.
const lastOlderEtcd = "3.6"

// checkWithoutVersion returns an error unless the files tell which etcd is meant. A cluster version below keelson's own
// does, because only an etcd member or "etcdctl downgrade enable" sets one. A restored store has no cluster version
// yet, and suits every etcd.
func checkWithoutVersion(state *sqldb.State, entries []*raftpb.Entry) error {
	isOwn, err := isLater(state.Settings[sqldb.SettingClusterVersion].Text, lastOlderEtcd)
	if err != nil {
		return err
	}
	if isOwn || checkEntries(entries, lastOlderEtcd) != nil {
		return errNoVersion
	}
	return nil
}

// needsDowngrade says whether the cluster's version is later than that of an etcd. Other members would have to agree on
// an earlier version first, so a cluster that has some gets an error.
func needsDowngrade(state *sqldb.State, version string) (later bool, err error) {
	agreed := state.Settings[sqldb.SettingClusterVersion].Text
	if later, err = isLater(agreed, version); !later {
		return later, err
	}
	if members := CountMembers(state); members > 1 {
		from := semver.New(agreed)
		next := fmt.Sprintf("%d.%d", from.Major, from.Minor-1) // a cluster goes back one minor version at a time
		err = fmt.Errorf("%[1]w, because the cluster has %[2]d members and its cluster version is %[3]s. "+
			"Run 'etcdctl downgrade enable %[4]s' while the cluster is running, and then stop this member and roll it back to etcd %[4]s",
			ErrVersion, members, agreed, next)
	}
	return later, err
}

// CountMembers returns the number of members that were not removed.
func CountMembers(state *sqldb.State) int {
	members := 0
	for _, m := range state.Members {
		if !m.Removed {
			members++
		}
	}
	return members
}

// isLater says whether the version of a cluster is later than a minor version of etcd. The first is empty before the
// members have agreed on it, the second if any etcd will do.
func isLater(cluster, version string) (bool, error) {
	if version == "" || cluster == "" {
		return false, nil
	}
	wanted, err := semver.NewVersion(version + ".0")
	if err != nil {
		return false, fmt.Errorf("%w, because %q is not a minor version such as 3.6", ErrVersion, version)
	}
	agreed, err := semver.NewVersion(cluster)
	if err != nil {
		return false, fmt.Errorf("cannot parse the cluster version %q: %w", cluster, err)
	}
	return wanted.LessThan(*agreed), nil
}

// checkEntries refuses entries, not yet in the store, that make the cluster's version a later one.
func checkEntries(entries []*raftpb.Entry, version string) error {
	for _, e := range entries {
		r := new(etcdserverpb.InternalRaftRequest)
		if e.GetType() != raftpb.EntryNormal || proto.Unmarshal(e.GetData(), r) != nil {
			continue
		}
		later, err := isLater(r.GetClusterVersionSet().GetVer(), version)
		if err != nil {
			return err
		}
		if later {
			return fmt.Errorf("%w, because WAL entry %d sets the cluster version to %s and has not been applied yet. "+
				"Start keelson, stop it, and retry", ErrVersion, e.GetIndex(), r.ClusterVersionSet.Ver)
		}
	}
	return nil
}
