// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/raftlog/peer"
	"keelson.io/keelson/sqlstore"
)

// Peers connects this member with the others. It is implemented by *peer.Transport. Only Kind may wait for another
// member.
type Peers interface {
	AddPeer(id uint64, urls []string)
	UpdatePeer(id uint64, urls []string)
	RemovePeer(id uint64)
	RemoveAllPeers()
	// ActiveSince returns the time when the connection with a member became active, or the zero time if it is not
	// active.
	ActiveSince(id uint64) time.Time
	// Kind asks a member whether it is a keelson or an etcd. It may wait for the answer until ctx ends.
	Kind(ctx context.Context, id uint64) (peer.Kind, error)
}

// noPeers is the Peers of a member that is alone.
type noPeers struct{}

func (noPeers) AddPeer(uint64, []string)     {}
func (noPeers) UpdatePeer(uint64, []string)  {}
func (noPeers) RemovePeer(uint64)            {}
func (noPeers) RemoveAllPeers()              {}
func (noPeers) ActiveSince(uint64) time.Time { return time.Time{} }
func (noPeers) Kind(context.Context, uint64) (peer.Kind, error) {
	return peer.Keelson, nil
}

// Neighbours connects this member with the others as changes of membership are applied.
type Neighbours struct {
	self    uint64
	peers   Peers
	logger  *zap.Logger
	removed atomic.Pointer[[]uint64] // sorted
	learner atomic.Bool              // this member has no vote

	once sync.Once
	gone chan struct{} // closed when this member is removed
}

func newNeighbours(logger *zap.Logger) *Neighbours {
	n := &Neighbours{peers: noPeers{}, logger: logger, gone: make(chan struct{})}
	n.removed.Store(new([]uint64))
	return n
}

// connect creates and removes connections, so that they equal the store's membership.
func (n *Neighbours) connect(store *sqlstore.Store) {
	n.noteRemoved(store)
	n.noteVote(store)
	for _, m := range store.Members() {
		if m.ID != n.self {
			n.peers.AddPeer(m.ID, m.PeerURLs)
		}
	}
}

// noteRemoved copies the ids of removed members. Every message from another member is checked against them without a
// lock.
func (n *Neighbours) noteRemoved(store *sqlstore.Store) {
	removed := store.Removed()
	slices.Sort(removed)
	n.removed.Store(&removed)
	if n.IsRemoved(n.self) {
		n.once.Do(func() { close(n.gone) })
	}
}

// noteVote records whether this member has a vote. Every request can read this without a lock.
func (n *Neighbours) noteVote(store *sqlstore.Store) {
	own, _ := store.Member(n.self)
	n.learner.Store(own.IsLearner)
}

// Removed returns a channel that is closed when this member was removed from the cluster. The process must then end.
func (n *Neighbours) Removed() <-chan struct{} { return n.gone }

// IsLearner says whether this member has no vote.
func (n *Neighbours) IsLearner() bool { return n.learner.Load() }

// IsRemoved says whether a member was removed from the cluster.
func (n *Neighbours) IsRemoved(id uint64) bool {
	_, found := slices.BinarySearch(*n.removed.Load(), id)
	return found
}

// IsConnected says whether there is a connection with another member.
func (n *Neighbours) IsConnected(id uint64) bool { return !n.peers.ActiveSince(id).IsZero() }

// AnyEtcd says whether one of the other members is an etcd. known is false if a member does not answer and no other
// member is an etcd. AnyEtcd may wait for answers until ctx ends.
func (n *Neighbours) AnyEtcd(ctx context.Context, members []sqlstore.Member) (etcd, known bool) {
	known = true
	for _, m := range members {
		switch {
		case m.ID == n.self:
		case !n.IsConnected(m.ID):
			known = false
		default:
			kind, err := n.peers.Kind(ctx, m.ID)
			if err == nil && kind != peer.Keelson {
				return true, true
			}
			known = known && err == nil
		}
	}
	return false, known
}

// ConnectedSince says whether the connection with another member is older than a time.
func (n *Neighbours) ConnectedSince(id uint64, since time.Time) bool {
	active := n.peers.ActiveSince(id)
	return !active.IsZero() && active.Before(since)
}

// follow updates the connections after an applied change of membership.
func (n *Neighbours) follow(change raftlog.ConfChange, store *sqlstore.Store) {
	n.noteVote(store)
	for _, single := range change.Changes {
		id := single.GetNodeId()
		member, known := store.Member(id)
		fields := []zap.Field{
			zap.Stringer("local-member-id", types.ID(n.self)), zap.Stringer("member-id", types.ID(id)),
			zap.Strings("member-peer-urls", member.PeerURLs), zap.Bool("member-is-learner", member.IsLearner),
		}
		switch {
		case single.GetType() == raftpb.ConfChangeRemoveNode:
			n.noteRemoved(store)
			n.peers.RemovePeer(id)
			n.logger.Info("removed member", fields...)
		case !known:
		case single.GetType() == raftpb.ConfChangeUpdateNode:
			if id != n.self {
				n.peers.UpdatePeer(id, member.PeerURLs)
			}
			n.logger.Info("updated member", fields...)
		default:
			if id != n.self {
				n.peers.AddPeer(id, member.PeerURLs)
			}
			n.logger.Info("added member", fields...)
		}
	}
}
