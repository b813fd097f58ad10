// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/raftlog/pacing"
)

// Log is a replicated log. It coordinates raft with its parts: the writer makes entries durable, the applier applies
// them, the outbox sends messages, the inbox holds proposals forwarded by other members, and an installation replaces
// the state by a snapshot from the leader. DESIGN.md describes how the parts work together.
//
// Three kinds of locks guard it. Only a role is held during disk I/O:
//
//   - mu guards raft and its input and output. Functions whose names end in Locked need it.
//   - A role guards a job that is done outside mu: the writer's role guards saving, the applier's role applying, and
//     the snapshotter's role making a snapshot. The holder of a role may take mu. No goroutine waits for a role while
//     holding mu.
//   - outbox.order keeps messages in order on their way to the transport. It is taken before mu.
type Log struct {
	opts     Options
	identity disk.Identity
	sm       StateMachine
	storage  Storage
	props    *proposals
	window   *pacing.Window
	mem      *memoryLog
	manual   *Manual // drives the log instead of its goroutines; nil in a server

	writer    writer
	applier   applier
	snapshots snapshotter
	install   installation
	outbox    outbox
	inbox     inbox
	transfers transfers
	unapplied unapplied

	mu             sync.Mutex
	rn             *raft.RawNode
	whole          wholeLog // the storage of rn
	lastIndex      uint64   // the last index of raft's log
	conf           *raftpb.ConfState
	confCommit     uint64            // the commit index when conf came into force
	confIndex      uint64            // no entry after this one has changed conf
	alone          bool              // this member is the only voter
	removed        map[uint64]bool   // members that were removed since the start
	active         map[uint64]int    // ticks until a member that is silent no longer counts as active
	responses      map[uint64]uint64 // counts each member's responses to heartbeats
	reads          readQueue
	waits          waits
	leaderChanged  chan struct{}
	leaderAppeared bool // proposals that waited for a leader can proceed
	refused        bool // raft refuses proposals at the moment; cleared by a tick
	lastTick       time.Time
	dead           bool // raft must not be used any longer

	known

	ctx        context.Context // ends when the log dies or Stop gives up waiting
	cancel     context.CancelFunc
	done       chan struct{} // closed when the log dies or stops
	quit       chan struct{} // closed when goroutines must end
	goroutines sync.WaitGroup
	stop       sync.Once
	stopErr    error
}

// known holds values that any goroutine may read without a lock. Each field is consistent by itself; two fields may be
// of different moments.
type known struct {
	leader, term, committed, applied, appliedTerm atomic.Uint64
	leads, learner, localReads                    atomic.Bool
	saveFailing                                   atomic.Bool // the last save failed; it is being repeated
	err                                           atomic.Pointer[error]
}

// Open reads the log, or creates it, and starts it. Entries that sm does not hold are applied in the background, if
// they fit into memory. The options and the data on disk are checked before anything is written. Errors: all faults of
// opts at once, disk.ErrHeld, *disk.CorruptError, *disk.GapError, *disk.IdentityError, *StateAheadError.
func Open(opts Options, sm StateMachine) (*Log, error) {
	l, err := prepare(opts, sm)
	if err != nil {
		return nil, err
	}
	l.goroutines.Add(3)
	go l.runWriter()
	go l.runApplier()
	go l.runTicker()
	l.mu.Lock()
	l.campaignLocked()
	l.advanceLocked()
	l.unlockAndWake()
	return l, nil
}

// prepare opens a log without starting its goroutines.
func prepare(opts Options, sm StateMachine) (*Log, error) {
	opts.setDefaults()
	l := &Log{
		opts:          opts,
		sm:            sm,
		storage:       opts.Storage,
		props:         newProposals(&opts),
		writer:        writer{role: newRole(), wake: make(chan struct{}, 1)},
		applier:       applier{role: newRole(), wake: make(chan struct{}, 1)},
		snapshots:     snapshotter{role: newRole()},
		outbox:        outbox{unanswered: make(map[uint64]appendStart)},
		transfers:     newTransfers(),
		leaderChanged: make(chan struct{}),
		removed:       make(map[uint64]bool),
		active:        make(map[uint64]int),
		responses:     make(map[uint64]uint64),
		done:          make(chan struct{}),
		quit:          make(chan struct{}),
	}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.startPacing()
	l.lastTick = opts.Clock.Now()
	l.outbox.run = newRunID()
	l.reads.seq = l.outbox.run
	if l.storage == nil {
		l.storage = disk.New(disk.Options{
			WALDir:        opts.WALDir,
			SnapDir:       filepath.Join(opts.DataDir, "member", "snap"),
			MaxWALs:       opts.MaxWALs,
			MaxSnapshots:  opts.MaxSnapshots,
			UnsafeNoFsync: opts.UnsafeNoFsync,
			Logger:        opts.Logger,
		})
	}
	if err := l.open(); err != nil {
		return nil, err
	}
	return l, nil
}

// open recovers the log, or creates it, and creates the raft node.
func (l *Log) open() error {
	_, found, err := l.storage.Identity()
	if err != nil {
		return err
	}
	applied, conf := l.sm.Applied()
	if !found {
		if err := l.opts.validateFresh(); err != nil {
			return err
		}
		if applied > 0 {
			return &StateAheadError{Applied: applied}
		}
	}
	id := disk.Identity{MemberID: l.opts.MemberID, ClusterID: l.opts.ClusterID}
	if !found {
		first, err := l.opts.founding()
		if err != nil {
			return err
		}
		if err := l.storage.Create(id, first); err != nil {
			return err
		}
	}
	rec, err := l.storage.Open(id, applied)
	if err != nil {
		return err
	}
	if l.opts.ForceNewCluster && found {
		err = l.forceAlone(rec, applied, conf)
	}
	if err == nil {
		err = l.resume(rec, applied, conf)
	}
	if err == nil {
		err = l.startRaft(rec)
	}
	if err != nil {
		return errors.Join(err, l.storage.Close())
	}
	return nil
}

// startRaft creates a raft node from the recovered log. If the log is empty, the member waits for a leader to send all
// data.
func (l *Log) startRaft(rec *disk.Recovered) error {
	applied := l.applied.Load()
	mem, err := l.recall(rec)
	if err != nil {
		return err
	}
	l.mem = mem
	l.whole = wholeLog{memoryLog: mem}
	l.storage.BeforePurge(l.beforePurge)
	mem.applied = l.appliedLocked
	l.rn, err = raft.NewRawNode(l.raftConfig(applied))
	if err != nil {
		return fmt.Errorf("raftlog: %w", err)
	}
	if l.opts.EarlyElection && !l.opts.DisablePreVote {
		for range l.opts.ElectionTicks - 2 { // as in etcd
			l.rn.Tick()
		}
	}
	if applied > 0 {
		term, err := mem.Term(applied)
		if err != nil {
			return fmt.Errorf("raftlog: term of entry %d: %w", applied, err)
		}
		l.appliedTerm.Store(term)
	}
	l.snapshots.index = rec.Snapshot.GetIndex()
	l.term.Store(rec.HardState.GetTerm())
	l.committed.Store(max(rec.HardState.GetCommit(), applied))
	l.writer.committed = l.committed.Load()
	if err := l.evictLocked(); err != nil {
		return err
	}
	l.setConfLocked(mem.conf, applied)
	l.opts.Logger.Info("opened the raft log",
		zap.String("local-member-id", fmt.Sprintf("%x", rec.Identity.MemberID)),
		zap.String("cluster-id", fmt.Sprintf("%x", rec.Identity.ClusterID)),
		zap.Uint64("snapshot-index", rec.Snapshot.GetIndex()),
		zap.Uint64("applied-index", applied),
		zap.Uint64("commit-index", l.committed.Load()),
		zap.Uint64("entries", l.lastIndex-rec.Snapshot.GetIndex()))
	return nil
}

// appliedLocked returns the position and configuration of the snapshot that raft can offer a follower. raft calls it.
func (l *Log) appliedLocked() *raftpb.SnapshotMetadata {
	index := l.applied.Load()
	term, err := l.mem.Term(index)
	if err != nil || l.opts.Transport == nil {
		return nil
	}
	return &raftpb.SnapshotMetadata{Index: new(index), Term: new(term), ConfState: l.conf}
}

// Bounds of raft's messages to peers. They are etcd's, so that members of both kinds can handle each other's messages.
const (
	maxMessageBytes     = 1 << 20
	maxInflightMessages = 512
)

func (l *Log) raftConfig(applied uint64) *raft.Config {
	return &raft.Config{
		ID:                       l.identity.MemberID,
		ElectionTick:             l.opts.ElectionTicks,
		HeartbeatTick:            1,
		Storage:                  &l.whole,
		Applied:                  applied,
		AsyncStorageWrites:       true,
		MaxSizePerMsg:            maxMessageBytes,
		MaxCommittedSizePerReady: maxApplyBytes,
		// maxPendingBytes bounds proposals before they reach raft. These bounds count as long as other members can't
		// save entries, or get them over a slow link.
		MaxUncommittedEntriesSize: l.opts.BacklogBytes,
		MaxInflightBytes:          max(l.opts.BacklogBytes, maxMessageBytes),
		MaxInflightMsgs:           maxInflightMessages,
		CheckQuorum:               true,
		PreVote:                   !l.opts.DisablePreVote,
		StepDownOnRemoval:         true,
		Logger:                    newRaftLogger(l.opts.Logger),
	}
}

// die fail-stops the log: no further request is acknowledged.
func (l *Log) die(err error) {
	l.mu.Lock()
	if l.dead {
		l.mu.Unlock()
		return
	}
	if err != nil {
		l.err.Store(&err)
		l.opts.Logger.Error("the raft log has stopped after a fatal error, so this member is shutting down", zap.Error(err))
	}
	l.dead = true
	l.localReads.Store(false)
	l.reads.finishAllLocked(ErrStopped)
	unsaved := l.install.abandonLocked()
	close(l.done)
	l.mu.Unlock()
	if unsaved {
		l.releaseInstall()
	}
	l.cancel()
	l.props.abandon(ErrStopped)
}

// background runs job in a goroutine that Stop waits for.
func (l *Log) background(job func()) {
	if l.manual != nil {
		l.manual.jobs = append(l.manual.jobs, job)
		return
	}
	l.goroutines.Go(job)
}
