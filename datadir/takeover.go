// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
)

// TakeOver makes keelson's store from etcd's if etcd's is the current one. The start then replays the log from there.
// etcd's store stays as it is. A store of keelson that the log contradicts is moved to KeptStore. The caller
// must hold the lock on the directory.
//
// TakeOver may end at any moment, and be repeated. After an error, etcd can start on the directory as before. Errors
// say what to do.
func (d Dir) TakeOver(ctx context.Context, clock clockwork.Clock, logger *zap.Logger) (err error) {
	if _, err := os.Stat(d.Backend()); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	stores, err := disk.LockStores(d.Data)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stores.Release()) }()
	v, err := d.current(ctx, func() (ownStore, error) { return readRecovered(ctx, d.StoreOptions(clock, logger)) })
	if err != nil || v.kind == Keelson {
		return err
	}
	m, err := d.inspectBackend()
	if err != nil {
		return d.explain(err)
	}
	if err := d.installReceived(&m); err != nil {
		return d.explain(err)
	}
	if m.isNew() {
		return nil // the log, if there is one, holds everything
	}
	_, members, err := m.readLog(d)
	if err != nil {
		return err
	}
	if v.abandoned {
		logger.Warn("keelson's store has writes that are not in the WAL; using etcd's store, and moving keelson's store aside",
			zap.String("path", d.KeptStore()))
		if err := rename(d.Store(), d.KeptStore()); err != nil {
			return err
		}
	}
	return d.convert(ctx, &m, members, clock, logger)
}

// CheckTakeOver returns the error that TakeOver would have for the files of an etcd's member, which Inspect has
// returned.
func (m *Member) CheckTakeOver(d Dir) error {
	if received, err := d.uninstalled(m); received != "" || err != nil {
		return d.explain(err) // TakeOver installs it first
	}
	if m.isNew() {
		return nil
	}
	_, _, err := m.readLog(d)
	return err
}

// readLog checks the member and returns its log from the store's last entry, or an earlier one, on, and the membership
// at the store's last entry.
func (m *Member) readLog(d Dir) (*disk.Recovered, *boltfile.Membership, error) {
	if err := m.check(d); err != nil {
		return nil, nil, err
	}
	log, err := disk.Read(d.WAL, m.State.AppliedIndex)
	if err != nil {
		return nil, nil, d.explain(err)
	}
	if err := m.checkHistory(d, log); err != nil {
		return nil, nil, err
	}
	snapshot, err := d.checkV2(log)
	if err != nil {
		return nil, nil, err
	}
	members, err := membershipAt(log, snapshot, &m.State)
	return log, members, err
}

// removes reports whether an entry removes a member.
func removes(e *raftpb.Entry, member uint64) bool {
	change := changeIn(e)
	return change.GetType() == raftpb.ConfChangeRemoveNode && change.GetNodeId() == member
}

// changeIn returns the change of a member in an entry, or nil.
func changeIn(e *raftpb.Entry) *raftpb.ConfChange {
	change := new(raftpb.ConfChange)
	if e.GetType() != raftpb.EntryConfChange || proto.Unmarshal(e.GetData(), change) != nil {
		return nil
	}
	return change
}

// convert makes keelson's store.
func (d Dir) convert(ctx context.Context, m *Member, members *boltfile.Membership, clock clockwork.Clock, logger *zap.Logger) error {
	start := clock.Now()
	logger.Info("taking over etcd's data directory", zap.String("path", d.Backend()),
		zap.Stringer("member-id", types.ID(m.MemberID)), zap.Stringer("cluster-id", types.ID(m.ClusterID)),
		zap.String("cluster-version", m.ClusterVersion), zap.String("storage-version", m.StorageVersion),
		zap.Int64("store-bytes", m.StoreBytes), zap.Int64("log-bytes", m.LogBytes), zap.Int64("revision", m.State.Revision),
		zap.Uint64("applied-index", m.State.AppliedIndex), zap.Uint64("last-index", m.LastIndex))
	made, err := d.temporary()
	if err != nil {
		return err
	}
	options := sqldb.Options{Path: made, Clock: clock, Logger: logger}
	if err := boltfile.Import(ctx, d.Backend(), members, options); err != nil {
		return d.explain(err)
	}
	if err := errors.Join(d.dropHistory(), d.RemoveSpare()); err != nil { // both may be of an abandoned history
		return err
	}
	if err := sqldb.Replace(d.Store(), made); err != nil {
		return err
	}
	info, err := os.Stat(d.Store())
	if err != nil {
		return fmt.Errorf("datadir: %w", err)
	}
	logger.Info("took over etcd's data directory; etcd's store is unchanged", zap.String("path", d.Store()),
		zap.Int64("store-bytes", info.Size()), zap.Duration("took", clock.Since(start)))
	return nil
}

// temporary returns the name of a store that is not complete, and removes what an interrupted call has left there. etcd
// removes files with such names when it starts.
func (d Dir) temporary() (string, error) {
	path := filepath.Join(d.Snap(), "tmp-"+filepath.Base(d.Store()))
	left, err := filepath.Glob(path + "*")
	if err != nil {
		return "", fmt.Errorf("datadir: %w", err)
	}
	for _, name := range left {
		if err := os.Remove(name); err != nil {
			return "", fmt.Errorf("cannot remove an incomplete store: %w", err)
		}
	}
	return path, nil
}

// received returns the path of the store that was received for a snapshot from another member.
func (d Dir) received(index uint64) string {
	return filepath.Join(d.Snap(), fmt.Sprintf("%016x.snap.db", index))
}

// uninstalled returns the path of a store that etcd has received from another member and not installed before its end.
// It returns "" if there is none.
func (d Dir) uninstalled(m *Member) (string, error) {
	newest, _, err := disk.NewestSnapshot(d.WAL)
	if err != nil || newest <= m.State.AppliedIndex {
		return "", err
	}
	path := d.received(newest)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return "", nil // the snapshot is the member's own
	}
	return path, nil
}

// installReceived finishes what etcd does at its start if it ended while it installed a snapshot from another member:
// the snapshot's store replaces the old one.
func (d Dir) installReceived(m *Member) error {
	received, err := d.uninstalled(m)
	if err != nil || received == "" {
		return err
	}
	if _, err := boltfile.Inspect(received); err != nil {
		return err
	}
	if err := os.Rename(received, d.Backend()); err != nil {
		return fmt.Errorf("datadir: %w", err)
	}
	*m, err = d.inspectBackend()
	return err
}
