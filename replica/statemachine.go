// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/sqlstore"
)

// Options of a StateMachine.
type Options struct {
	// Clock is the source of time. Default: the machine's.
	Clock clockwork.Clock
	// Logger gets messages for operators. Default: no logging.
	Logger *zap.Logger
	// MaxLearners bounds the number of learners. The result of apply depends on it, so it must be equal on all members.
	MaxLearners int
	// WarningApplyDuration is the time from which applying a batch is logged as slow.
	WarningApplyDuration time.Duration
}

// Events are callbacks for metrics. Each may be nil. Apply waits for them, so they must be fast.
type Events struct {
	// Applied is called after each batch of entries.
	Applied func(Batch)
	// RestoreBegun and RestoreEnded are called before and after the restore of a snapshot.
	RestoreBegun, RestoreEnded func()
}

// Batch is a batch of applied entries, each with its outcome.
type Batch struct {
	Entries  []raftlog.Entry
	Outcomes []sqlstore.Outcome
	Took     time.Duration
	Slow     bool // Took exceeds WarningApplyDuration
}

// ErrNotEnoughStarted refuses a change of membership that would leave no voter.
var ErrNotEnoughStarted = errors.New("replica: not enough started members")

// StateMachine applies the entries of a raftlog.Log to a store.
type StateMachine struct {
	store *sqlstore.Store
	opts  Options

	emptied    chan struct{} // see EmptyApplied
	failed     chan struct{}
	failure    atomic.Pointer[error]
	events     atomic.Pointer[Events]
	neighbours *Neighbours
	snapDir    string // holds the snapshots that other members have sent

	version string           // of the cluster, at the last check
	entries []sqlstore.Entry // of the current batch; the memory is reused
}

var _ raftlog.StateMachine = (*StateMachine)(nil)

// New returns the state machine of an open store. From then on, only the state machine may apply entries to the store.
func New(store *sqlstore.Store, opts Options) *StateMachine {
	opts.Clock = cmp.Or(opts.Clock, clockwork.NewRealClock())
	opts.Logger = cmp.Or(opts.Logger, zap.NewNop())
	m := &StateMachine{
		store:      store,
		opts:       opts,
		emptied:    make(chan struct{}, 1),
		failed:     make(chan struct{}),
		neighbours: newNeighbours(opts.Logger),
	}
	m.events.Store(new(Events))
	m.correctVotes()
	return m
}

// correctVotes gives a vote to each stored member that has one in raft's configuration. In a store that an older
// keelson took over from an etcd before 3.5.20, promoted members are still learners.
func (m *StateMachine) correctVotes() {
	_, conf := m.Applied()
	for _, member := range m.store.Members() {
		if member.IsLearner && slices.Contains(conf.GetVoters(), member.ID) {
			member.IsLearner = false
			m.store.CorrectMember(member)
		}
	}
}

// Observe replaces the callbacks.
func (m *StateMachine) Observe(events Events) { m.events.Store(&events) }

// Connect connects this member with the members that the store knows, and follows changes of membership from then on.
// It is called once, before the log is opened; a member that is always alone needs no call. snapDir is the folder in
// which peers stores the content of received snapshots.
func (m *StateMachine) Connect(self uint64, peers Peers, snapDir string) {
	m.neighbours.self, m.neighbours.peers, m.snapDir = self, peers, snapDir
	m.neighbours.connect(m.store)
}

// Neighbours returns the other members and the connections with them.
func (m *StateMachine) Neighbours() *Neighbours { return m.neighbours }

// EmptyApplied returns a channel that holds a token after an entry without effect was applied. The first entry of each
// leader's term is such an entry.
func (m *StateMachine) EmptyApplied() <-chan struct{} { return m.emptied }

// Failed returns a channel that is closed when the store can't apply entries any more. The process must then end; Err
// returns the reason.
func (m *StateMachine) Failed() <-chan struct{} { return m.failed }

// Err returns why the store can't apply entries any more, nil while it can.
func (m *StateMachine) Err() error {
	if err := m.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// fail records the first fatal error of the store.
func (m *StateMachine) fail(err error) {
	if m.failure.CompareAndSwap(nil, &err) {
		m.opts.Logger.Error("the store can no longer apply raft entries, so this member is shutting down", zap.Error(err))
		close(m.failed)
	}
}

// Applied implements raftlog.StateMachine.
func (m *StateMachine) Applied() (index uint64, conf *raftpb.ConfState) {
	index, _ = m.store.Applied()
	encoded := m.store.ConfState()
	if encoded == nil {
		return index, nil
	}
	conf = new(raftpb.ConfState)
	if err := proto.Unmarshal(encoded, conf); err != nil {
		m.fail(fmt.Errorf("replica: configuration in the store: %w", err))
		return index, nil
	}
	return index, conf
}

// Apply implements raftlog.StateMachine. The values of results are *sqlstore.Outcome. After a failure of the store, no
// entry is applied.
func (m *StateMachine) Apply(entries []raftlog.Entry, awaited func(id uint64) bool) ([]raftlog.Result, error) {
	if err := m.Err(); err != nil {
		return nil, err
	}
	start := m.opts.Clock.Now()
	m.entries = m.entries[:0]
	for _, e := range entries {
		m.entries = append(m.entries, sqlstore.Entry(e))
	}
	outcomes, err := m.store.Apply(m.entries, awaited)
	clear(m.entries) // release the payloads
	if err != nil {
		m.fail(err)
		return nil, err
	}
	if err := m.followVersion(); err != nil {
		return nil, err
	}
	results := make([]raftlog.Result, len(outcomes))
	for i := range outcomes {
		results[i] = raftlog.Result{ID: outcomes[i].ID, Value: &outcomes[i]}
	}
	m.observe(Batch{Entries: entries, Outcomes: outcomes, Took: m.opts.Clock.Now().Sub(start)})
	return results, nil
}

// observe reports a batch to the callbacks, and logs a slow one.
func (m *StateMachine) observe(b Batch) {
	b.Slow = b.Took > m.opts.WarningApplyDuration
	if applied := m.events.Load().Applied; applied != nil {
		applied(b)
	}
	if b.Slow {
		m.opts.Logger.Warn("apply request took too long",
			zap.Duration("took", b.Took),
			zap.Duration("expected-duration", m.opts.WarningApplyDuration),
			zap.Int("entries", len(b.Entries)),
			zap.Uint64("last-index", b.Entries[len(b.Entries)-1].Index))
	}
}

// ApplyEmpty implements raftlog.StateMachine.
func (m *StateMachine) ApplyEmpty(index, term uint64) error {
	if err := m.Err(); err != nil {
		return err
	}
	if _, err := m.store.Apply([]sqlstore.Entry{{Index: index, Term: term}}, nil); err != nil {
		m.fail(err)
		return err
	}
	select {
	case m.emptied <- struct{}{}:
	default:
	}
	return nil
}

// Persist implements raftlog.StateMachine.
func (m *StateMachine) Persist(ctx context.Context) (uint64, error) { return m.store.Persist(ctx) }

// SnapshotData implements raftlog.StateMachine.
func (m *StateMachine) SnapshotData() ([]byte, error) { return snapshotData(m.store, &m.opts) }
