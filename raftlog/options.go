// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/raftlog/health"
)

// Options configures a log: its files, its identity and its bounds. The log takes the values of flags as they are,
// because server/options has checked and completed them. So a field has no default unless its comment names one. Open
// keeps a copy; later changes have no effect.
type Options struct {
	// DataDir holds member/wal and member/snap. The caller holds the lock on it (see disk.LockDir). Required unless
	// Storage is set.
	DataDir string
	// WALDir holds the write-ahead log. Default DataDir/member/wal.
	WALDir string
	// Storage makes the log durable. Default: etcd's write-ahead log in DataDir and WALDir.
	Storage Storage

	// MemberID and ClusterID are this member's identity. Required if there is no log. An existing log must have the
	// same identity; 0 here accepts any.
	MemberID, ClusterID uint64
	// Join makes a member without a log wait until the leader of an existing cluster has sent all data. Default false:
	// the member founds a cluster. Ignored if there is a log, even an empty log.
	Join bool
	// ForceNewCluster removes all other members from the cluster, so that this member continues alone with its data.
	// Use it when a majority is lost for good. Ignored if there is no log. Default false.
	ForceNewCluster bool
	// Peers are the founding voters with the contexts of their conf changes, the first entries of the log. Every
	// founder must use the same order. Required to found a cluster.
	Peers []raft.Peer

	// Transport carries messages to other members. Default nil: there are no other members.
	Transport Transport
	// Clock is the source of time. Default: the machine's clock.
	Clock clockwork.Clock
	// Logger takes messages for operators. Default: no logging.
	Logger *zap.Logger
	// Events are callbacks for metrics and tests. Default: no callbacks.
	Events Events
	// AfterFirstWrite is called once, when the first entries or snapshot since Open are durable, and before they are
	// applied or acknowledged. An error stops the log. Default nil.
	AfterFirstWrite func() error

	// TickInterval is the time between heartbeats.
	TickInterval time.Duration
	// ElectionTicks is the number of heartbeats that a follower misses before it campaigns.
	ElectionTicks int
	// DisablePreVote leaves out the pre-vote, which checks whether an election can succeed. Default false.
	DisablePreVote bool
	// EarlyElection shortens the wait before the first election after Open. It needs the pre-vote, which keeps the
	// member from interrupting a leader that it has not heard yet. Default false.
	EarlyElection bool

	// SnapshotCount is the number of applied entries between snapshots.
	SnapshotCount uint64
	// SnapshotBytes is the payload of applied entries between snapshots, in bytes. The next start reads that much.
	// Default 64 MiB.
	SnapshotBytes uint64
	// SnapshotCatchUpEntries is the number of applied entries kept for slow followers.
	SnapshotCatchUpEntries uint64
	// SnapshotCatchUpBytes bounds the payload of those entries, in bytes. Default 64 MiB.
	SnapshotCatchUpBytes uint64
	// BacklogBytes bounds what is kept in memory while a member is behind, together with backlogEntries. Both bound the
	// entries for the receiver of a snapshot, as far as the WAL can't keep them: beyond them the receiver needs another
	// snapshot. Both also bound the entries that this member takes from the leader before it has applied the earlier
	// ones. On a leader, BacklogBytes bounds the payload of three more things: entries that are not applied yet,
	// entries on their way to one member, and forwarded proposals that wait. Default 512 MiB.
	BacklogBytes uint64
	// ReserveBytes is the disk space that the WAL leaves free, beside that for four segments, when it keeps entries for
	// the receiver of a snapshot. Default 0.
	ReserveBytes uint64
	// PutOffSnapshots says whether no snapshot may begin now: a snapshot removes files that another process may be
	// copying. It may be called by several goroutines. Default: never.
	PutOffSnapshots func() bool
	// MaxSnapshots is the number of .snap files kept. 0 keeps all.
	MaxSnapshots int
	// MaxWALs is the number of WAL segments kept. Segments that are still needed are kept beyond it. It also bounds the
	// copies of segments that a loss of power tore. 0 keeps all.
	MaxWALs int

	// MaxBatchEntries bounds the proposals in one batch. Only tests set it. Default maxBatchEntries.
	MaxBatchEntries int
	// ProposalTimeout is how long a proposal may wait for its outcome, to the precision of a tick. Then Propose returns
	// context.DeadlineExceeded. A leader whose state machine applies nothing for as long transfers leadership.
	// Default: health.RequestTimeout.
	ProposalTimeout time.Duration
	// Urgent says whether the proposal with this data goes to the front of the queue. An urgent proposal may exceed
	// maxPendingProposals, maxPendingBytes and maxApplyGap, up to twice. Urgent must only look at the first bytes of
	// data. Default nil: no proposal is urgent.
	Urgent func(data []byte) bool
	// Pacing lets large proposals wait while the log is busy, and deferrable ones for each other. That comes before
	// ProposalTimeout begins. maxPendingBytes plus BacklogBytes may wait. Default false.
	Pacing bool
	// Deferrable says whether the small proposal with this data may wait 30 ms to share a sync. Default nil: none may.
	Deferrable func(data []byte) bool
	// Restamp corrects a time within the data of a proposal that has waited for room. Later proposals have overtaken
	// it, which would look like a clock that was set back. Default nil: the data stays.
	Restamp func(data []byte, now time.Time)
	// Overloaded says whether the state machine is about to block, so that large proposals are to wait. It is called
	// with each tick, and must not wait for I/O. Default nil: never.
	Overloaded func() bool

	// UnsafeNoFsync disables syncing: a crash of the machine loses acknowledged writes. Default false.
	UnsafeNoFsync bool

	// Tests lower these bounds. Zero stands for the constant of the same name.
	backlogEntries      uint64
	maxBatchBytes       uint64
	maxPendingProposals int
	maxPendingBytes     uint64
	maxApplyGap         uint64
}

// Bounds that no flag changes.
const (
	// backlogEntries is the number of entries that goes with Options.BacklogBytes.
	backlogEntries = 500_000
	// maxBatchEntries and maxBatchBytes bound the proposals that enter the log as one batch. A larger proposal is a
	// batch of its own.
	maxBatchEntries = 4096
	maxBatchBytes   = 8 << 20
	// maxApplyBytes bounds the payload of the entries given to one call of Apply.
	maxApplyBytes = 8 << 20
	// maxPendingProposals and maxPendingBytes bound the proposals that wait to enter the log. Beyond them Propose
	// returns ErrTooManyRequests.
	maxPendingProposals = 16_384
	maxPendingBytes     = 256 << 20
	// maxApplyGap bounds the entries that are committed and not yet applied. Beyond it Propose returns
	// ErrTooManyRequests. Beyond twice as many, a leader also lets the proposals of other members wait.
	maxApplyGap = 5000
	// snapshotSends is the number of snapshots of the state that are sent at the same time, to different members.
	snapshotSends = 2
)

// Transport carries messages to other members. Its methods must neither block nor call back into the Log.
type Transport interface {
	// Send sends messages in order. It may drop some. It gets no MsgSnap and is called by one goroutine at a time.
	Send(messages []*raftpb.Message)
	// SendSnapshot sends the MsgSnap m and the content of s to m's receiver, and closes s.Body. The transport must
	// report the outcome by one call of Log.ReportSnapshot, from another goroutine, even if it drops the snapshot.
	// SendSnapshot may be called by several goroutines, and beside Send.
	SendSnapshot(m *raftpb.Message, s *StateSnapshot)
}

// Storage makes the log durable. Save is called by one goroutine at a time. SaveSnapshot may run beside Save, and
// ReadCommitted, Hold, Pin and FreeBytes beside any method.
type Storage interface {
	// Identity returns the identity that the log was created with, or false if there is no log yet. It changes nothing.
	Identity() (disk.Identity, bool, error)
	// Create creates a log for id. The log holds the committed entries that found a cluster, or no entries if the
	// member joins a cluster. After a crash the log is complete or does not exist.
	Create(id disk.Identity, entries []*raftpb.Entry) error
	// Open opens the log at the newest snapshot that is not newer than applied.
	Open(id disk.Identity, applied uint64) (*disk.Recovered, error)
	// Save appends entries and then state (nil or empty: unchanged) and returns when they are durable. An entry
	// replaces the earlier entry with its index and all entries after that. An error that wraps disk.ErrNotSaved means
	// that nothing was saved, and that Reopen must be called before the next Save. Any other error is final.
	Save(state *raftpb.HardState, entries []*raftpb.Entry) error
	// Reopen removes what a failed Save wrote, and makes Save possible again. Errors as Save's.
	Reopen() error
	// SaveSnapshot records that the state machine durably holds all entries up to the snapshot's index, and releases
	// segments and snapshots that are no longer needed. Errors as Save's. An error that wraps disk.ErrNotPurged means
	// that only the release failed.
	SaveSnapshot(snapshot *raftpb.Snapshot) error
	// SaveReceived records a snapshot from another member and then state, and returns when both are durable. The log is
	// then empty and begins after the snapshot's index; earlier files are released. It is called in place of Save, and
	// never beside SaveSnapshot. Errors as Save's.
	SaveReceived(snapshot *raftpb.Snapshot, state *raftpb.HardState) error
	// ReadCommitted returns the entries from first to last, which must be committed and saved. term is that of the
	// last. closing is told the path of each segment before the segment is closed. With disk.ErrGone, the entries were
	// purged.
	ReadCommitted(first, last, term uint64, closing func(path string)) ([]*raftpb.Entry, error)
	// BeforePurge has fn called before entries are purged, with the first entry that stays. fn may call ReadCommitted.
	BeforePurge(fn func(first uint64))
	// Hold keeps the entries from an index on for the WAL archive, as far as the disk has reserve bytes free; 0 keeps
	// none. Pin does the same for members that catch up. Errors: those of a removal.
	Hold(from, reserve uint64) error
	Pin(from, reserve uint64) error
	// FreeBytes returns the space left to the log, and to its snapshots. They may share a disk.
	FreeBytes() (log, snapshots uint64, err error)
	// Close syncs and closes the log.
	Close() error
}

// setDefaults fills in the fields that no flag sets.
func (o *Options) setDefaults() {
	o.ProposalTimeout = cmp.Or(o.ProposalTimeout, health.RequestTimeout(time.Duration(o.ElectionTicks)*o.TickInterval))
	o.SnapshotBytes = cmp.Or(o.SnapshotBytes, 64<<20)
	o.SnapshotCatchUpBytes = cmp.Or(o.SnapshotCatchUpBytes, 64<<20)
	o.backlogEntries = cmp.Or(o.backlogEntries, backlogEntries)
	o.BacklogBytes = cmp.Or(o.BacklogBytes, 512<<20)
	o.MaxBatchEntries = cmp.Or(o.MaxBatchEntries, maxBatchEntries)
	o.maxBatchBytes = cmp.Or(o.maxBatchBytes, maxBatchBytes)
	o.maxPendingProposals = cmp.Or(o.maxPendingProposals, maxPendingProposals)
	o.maxPendingBytes = cmp.Or(o.maxPendingBytes, maxPendingBytes)
	o.maxApplyGap = cmp.Or(o.maxApplyGap, maxApplyGap)
	o.Clock = cmp.Or(o.Clock, clockwork.NewRealClock())
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	if o.WALDir == "" && o.DataDir != "" {
		o.WALDir = filepath.Join(o.DataDir, "member", "wal")
	}
}

// founding returns the entries by which this member founds a cluster with its peers, as raft's own Bootstrap creates
// them. It returns no entries if the member joins a cluster.
func (o *Options) founding() ([]*raftpb.Entry, error) {
	if o.Join {
		return nil, nil
	}
	entries := make([]*raftpb.Entry, len(o.Peers))
	for i, p := range o.Peers {
		data, err := proto.Marshal(&raftpb.ConfChange{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: new(p.ID), Context: p.Context})
		if err != nil {
			return nil, fmt.Errorf("raftlog: encode the addition of member %x: %w", p.ID, err)
		}
		entries[i] = &raftpb.Entry{Type: raftpb.EntryConfChange.Enum(), Term: new(uint64(1)), Index: new(uint64(i) + 1), Data: data}
	}
	return entries, nil
}

// validateFresh keeps a member without a log from creating a log that no cluster could use.
func (o *Options) validateFresh() error {
	var faults []error
	if o.MemberID == 0 {
		faults = append(faults, errors.New("MemberID is 0"))
	}
	if o.ClusterID == 0 {
		faults = append(faults, errors.New("ClusterID is 0"))
	}
	if !o.Join && !slices.ContainsFunc(o.Peers, func(p raft.Peer) bool { return p.ID == o.MemberID }) {
		faults = append(faults, fmt.Errorf("Peers do not hold this member %x", o.MemberID))
	}
	if o.Join && o.Transport == nil {
		faults = append(faults, errors.New("joining a cluster needs a Transport"))
	}
	if len(faults) > 0 {
		return fmt.Errorf("raftlog options for a member without a log: %w", errors.Join(faults...))
	}
	return nil
}
