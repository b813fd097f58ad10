// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package peer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"keelson.io/keelson/raftlog"
)

// Handler handles messages and reports from other members. A raftlog.Log has the first three methods.
type Handler interface {
	// Step handles a message. The content of a MsgSnap was received and verified before.
	Step(ctx context.Context, m *raftpb.Message) error
	// ReportUnreachable reports that a message to member was not delivered.
	ReportUnreachable(member uint64)
	// ReportSnapshot reports the outcome of a snapshot sent to member.
	ReportSnapshot(member uint64, status raft.SnapshotStatus)
	// IsRemoved says whether member was removed from the cluster. Its messages are refused with an error that says so.
	IsRemoved(member uint64) bool
	// VerifySnapshot returns nil if the file at path is a complete content for s.
	VerifySnapshot(ctx context.Context, s *raftpb.Snapshot, path string) error
}

// Options of a Transport.
type Options struct {
	// Logger takes messages for operators. Default: no logging.
	Logger *zap.Logger
	// MemberID and ClusterID are this member's. Required.
	MemberID, ClusterID uint64
	// Name is this member's, for rafthttp's statistics.
	Name string
	// URLs are this member's peer URLs. They are sent to other members, so that a member that does not know this one
	// yet can answer.
	URLs types.URLs
	// TLS secures connections to https URLs.
	TLS transport.TLSInfo
	// SnapDir holds received content until the state machine takes it over. Required.
	SnapDir string
	// Schema is the version of the schema of this member's SQLite file. Members that only know older ones get snapshots
	// in etcd's form. Required.
	Schema int
	// ElectionTimeout is the log's. As in etcd, the dial timeout is derived from it.
	ElectionTimeout time.Duration
	// Clock measures stallTimeout. Default: the machine's clock.
	Clock clockwork.Clock

	// Tests shorten this timeout. Zero stands for the constant of the same name.
	stallTimeout time.Duration
}

// stallTimeout is how long a receiver may take nothing of a snapshot before its body is closed, and it counts as
// failed: while that is open the sender's database can't use the space again of what it deletes.
const stallTimeout = 30 * time.Second

// DialTimeout is etcd's: a second for the network and an election timeout for a slow member.
func DialTimeout(election time.Duration) time.Duration { return time.Second + election }

// Transport connects a member with the others. Between New and Start it only records the members, and drops messages.
type Transport struct {
	opts     Options
	links    atomic.Pointer[links] // changed as state is
	receiver *receiver
	errors   chan error

	// ctx ends the requests for the kind of members; sends counts the snapshots that wait for such a request.
	ctx    context.Context
	cancel context.CancelFunc
	sends  sync.WaitGroup

	stop sync.Once

	// state changes under mu. It is read without mu, because a send must not wait until a member is disconnected.
	state atomic.Int32

	mu    sync.Mutex          // held by Start, Close and changes of members
	peers map[uint64][]string // URLs by member
}

// States of a transport.
const (
	waiting int32 = iota
	running
	stopped
)

var _ raftlog.Transport = (*Transport)(nil)

// New returns a transport that is not connected yet. It removes unused content that an earlier run has received.
func New(opts Options) (*Transport, error) {
	opts.Logger = cmp.Or(opts.Logger, zap.NewNop())
	opts.Clock = cmp.Or(opts.Clock, clockwork.NewRealClock())
	opts.stallTimeout = cmp.Or(opts.stallTimeout, stallTimeout)
	if err := removeLeftovers(opts.SnapDir); err != nil {
		return nil, err
	}
	t := &Transport{
		opts:     opts,
		errors:   make(chan error, 1),
		receiver: newReceiver(&opts),
		peers:    make(map[uint64][]string),
	}
	first, err := t.newLinks()
	if err != nil {
		return nil, err
	}
	t.links.Store(first)
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t, nil
}

// Start connects to the members, and passes to h the messages that arrive through Handler.
func (t *Transport) Start(h Handler) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.state.Load() != waiting {
		return errors.New("peer: started twice")
	}
	l := t.links.Load()
	if err := l.Start(); err != nil {
		return fmt.Errorf("peer: %w", err)
	}
	t.receiver.start(h)
	t.state.Store(running)
	t.connect(l)
	return nil
}

// Handler serves /raft and the paths below it.
func (t *Transport) Handler() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer abortQuietly()
		t.links.Load().handler.ServeHTTP(w, r)
	})
}

// Errors sends errors after which this member must stop: it was removed from the cluster.
func (t *Transport) Errors() <-chan error { return t.errors }

// Send implements raftlog.Transport.
func (t *Transport) Send(messages []*raftpb.Message) {
	if t.state.Load() == running {
		t.links.Load().Send(messages)
	}
}

// AddPeer connects to a member. A member that is known already keeps its URLs.
func (t *Transport) AddPeer(id uint64, urls []string) {
	t.change(id, urls, func() {
		if t.peers[id] != nil {
			return
		}
		t.peers[id] = urls
		if t.state.Load() == running {
			t.links.Load().AddPeer(types.ID(id), urls)
		}
	})
}

// UpdatePeer changes a member's URLs.
func (t *Transport) UpdatePeer(id uint64, urls []string) {
	t.change(id, urls, func() {
		if t.peers[id] == nil {
			return
		}
		t.peers[id] = urls
		if t.state.Load() == running {
			t.links.Load().UpdatePeer(types.ID(id), urls)
		}
	})
}

// change runs fn, which connects or disconnects a member. It ignores this member, which needs no connection, and
// members with invalid URLs, with which rafthttp would end the process. etcd's rules keep such URLs out of the
// membership.
func (t *Transport) change(id uint64, urls []string, fn func()) {
	if id == t.opts.MemberID {
		return
	}
	if _, err := types.NewURLs(urls); err != nil {
		t.opts.Logger.Error("cannot connect to a member, because its peer URLs are invalid", zap.Stringer("remote-peer-id", types.ID(id)),
			zap.Strings("remote-peer-urls", urls), zap.Error(err))
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.state.Load() != stopped {
		fn()
	}
}

// RemovePeer disconnects a member.
func (t *Transport) RemovePeer(id uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.peers[id] == nil || t.state.Load() == stopped {
		return
	}
	delete(t.peers, id)
	if t.state.Load() == running {
		t.links.Load().RemovePeer(types.ID(id))
	}
}

// RemoveAllPeers disconnects all members.
func (t *Transport) RemoveAllPeers() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.state.Load() == running {
		t.links.Load().RemoveAllPeers()
	}
	clear(t.peers)
}

// ActiveSince returns the time when the connection with a member became active, or the zero time if it is not active.
func (t *Transport) ActiveSince(id uint64) time.Time {
	if t.state.Load() != running {
		return time.Time{}
	}
	return t.links.Load().ActiveSince(types.ID(id))
}

// Close disconnects all members. Later messages are dropped. Further calls wait for the first.
func (t *Transport) Close() {
	t.stop.Do(func() {
		t.disconnect()
		t.receiver.stop()
		t.sends.Wait()
	})
}

func (t *Transport) disconnect() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cancel()
	if t.state.Swap(stopped) == running {
		t.links.Load().Stop()
	}
}
