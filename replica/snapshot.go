// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/raftlog/peer"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/boltfile"
)

// OpenSnapshot implements raftlog.StateMachine. The content is the store's file for a keelson that can read it, and an
// etcd backend file for others.
func (m *StateMachine) OpenSnapshot(ctx context.Context, to, atLeast uint64) (*raftlog.StateSnapshot, error) {
	kind, err := m.neighbours.peers.Kind(ctx, to)
	if err != nil {
		return nil, err
	}
	open := m.store.OpenSnapshot
	if kind == peer.Etcd {
		open = m.store.OpenBackend
	}
	s, err := open(ctx)
	if err != nil {
		return nil, err
	}
	metadata, err := m.describe(s, atLeast)
	if err != nil {
		return nil, errors.Join(err, s.Body.Close())
	}
	return &raftlog.StateSnapshot{Snapshot: metadata, Size: s.Size, Body: s.Body, Portable: kind == peer.Etcd}, nil
}

// describe returns the metadata that is sent with a snapshot.
func (m *StateMachine) describe(s *sqlstore.Snapshot, atLeast uint64) (*raftpb.Snapshot, error) {
	if s.Index < atLeast {
		return nil, fmt.Errorf("replica: the copy of the store ends at entry %d, but must reach entry %d", s.Index, atLeast)
	}
	return RaftSnapshot(s, &m.opts)
}

// RaftSnapshot returns a snapshot in the log's form: its position, its configuration and, for etcd, its membership. Of
// opts it uses Logger and MaxLearners.
func RaftSnapshot(s *sqlstore.Snapshot, opts *Options) (*raftpb.Snapshot, error) {
	conf := new(raftpb.ConfState)
	if err := proto.Unmarshal(s.ConfState, conf); err != nil {
		return nil, fmt.Errorf("replica: configuration in the store: %w", err)
	}
	data, err := snapshotData(snapshotMembers{s}, opts)
	if err != nil {
		return nil, err
	}
	return &raftpb.Snapshot{
		Data:     data,
		Metadata: &raftpb.SnapshotMetadata{Index: &s.Index, Term: &s.Term, ConfState: conf},
	}, nil
}

// snapshotMembers is the MemberSource of a snapshot.
type snapshotMembers struct{ *sqlstore.Snapshot }

func (s snapshotMembers) Members() []sqlstore.Member { return s.Snapshot.Members }
func (s snapshotMembers) Removed() []uint64          { return s.Snapshot.Removed }
func (s snapshotMembers) ClusterVersion() string     { return s.Snapshot.ClusterVersion }

// VerifySnapshot returns nil if the file at path is the complete content of s. An etcd backend file is converted first,
// and gets the membership of s. Its own may be old, see boltfile.Import. Errors: the file is truncated, damaged,
// or of another entry.
func (m *StateMachine) VerifySnapshot(ctx context.Context, s *raftpb.Snapshot, path string) error {
	etcds, err := boltfile.IsBackend(path)
	if err != nil {
		return err
	}
	if etcds {
		start := m.opts.Clock.Now()
		at := &boltfile.Membership{Conf: s.GetMetadata().GetConfState()}
		if len(s.GetData()) > 0 { // without it, the file's members count
			members, err := MembersIn(s.GetData())
			if err != nil {
				return err
			}
			if at, err = Membership(at.Conf, members); err != nil {
				return err
			}
		}
		if err := boltfile.Convert(ctx, path, at, m.opts.Clock); err != nil {
			return err
		}
		m.opts.Logger.Info("imported the database snapshot of an etcd member", zap.String("path", path),
			zap.Duration("took", m.opts.Clock.Now().Sub(start)))
	}
	return sqlstore.VerifySnapshot(ctx, path, s.GetMetadata().GetIndex())
}

// Restore implements raftlog.StateMachine. The received file of s replaces the store's file.
func (m *StateMachine) Restore(ctx context.Context, s *raftpb.Snapshot) error {
	if events := m.events.Load(); events.RestoreBegun != nil {
		events.RestoreBegun()
		defer events.RestoreEnded()
	}
	if err := m.store.Restore(ctx, peer.SnapshotPath(m.snapDir, s.GetMetadata().GetIndex())); err != nil {
		m.fail(err)
		return err
	}
	m.correctVotes()
	if err := m.followVersion(); err != nil {
		return err
	}
	m.neighbours.peers.RemoveAllPeers()
	m.neighbours.connect(m.store)
	return nil
}
