// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
)

// When raft needs a snapshot for a member, its message waits for a slot: SnapshotSends transfers run at once, one for
// each member. The content may be newer than raft's request; raft accepts that the receiver is further on.
//
// The transport reports the outcome by exactly one call of ReportSnapshot. A receiver that takes no more data, or does
// not answer, counts as failed, so that the other members get their turn.
//
// From raft's request until the receiver has caught up, the entries that it will need are pinned (pins.go).

// transfer is a snapshot of the state on its way to a member, from raft's request until ReportSnapshot.
type transfer struct {
	message *raftpb.Message
	// index is the entry from which raft expects the receiver to continue. The content may be newer.
	index uint64
	bytes int64
	body  io.Closer // of the content; nil before it is open, and after endTransfersLocked
	sent  atomic.Bool
}

func (t *transfer) to() uint64 { return t.message.GetTo() }

// outgoing is the content of a transfer. It notes when all of it was sent.
type outgoing struct {
	io.ReadCloser
	sent *atomic.Bool
}

// Read implements io.Reader.
func (o outgoing) Read(p []byte) (int, error) {
	n, err := o.ReadCloser.Read(p)
	if errors.Is(err, io.EOF) {
		o.sent.Store(true)
	}
	return n, err
}

// transfers are the snapshots that are being sent, at most one to each member. Guarded by Log.mu.
type transfers struct {
	byMember map[uint64]*transfer
	waiting  []*transfer
	running  int
	// pins has the members that are sent a snapshot, until they have installed it and caught up.
	pins       map[uint64]*pin
	pinnedFrom uint64 // the first entry that the WAL keeps for them, or 0
	pinning    bool   // the WAL is being told
	// told is when it was last logged that a member could not be sent a snapshot.
	told map[uint64]time.Time
	// pauses has the members whose last transfer has failed.
	pauses map[uint64]*pause
}

func newTransfers() transfers {
	return transfers{
		byMember: make(map[uint64]*transfer), pins: make(map[uint64]*pin),
		told: make(map[uint64]time.Time), pauses: make(map[uint64]*pause),
	}
}

// pause is the time after a failed transfer until raft is told, in ticks. raft then asks for the next transfer.
type pause struct{ length, left int }

// maxTransferPause bounds the pauses, which double with each failure in a row. A member whose store hangs refuses every
// snapshot, and each attempt is work for this member: for an etcd, it converts the whole store.
const maxTransferPause = 10 * time.Second

// pauseLocked begins the pause after a failed transfer.
func (l *Log) pauseLocked(member uint64) {
	p := l.transfers.pauses[member]
	if p == nil {
		p = new(pause)
		l.transfers.pauses[member] = p
	}
	p.length = max(1, min(2*p.length, int(maxTransferPause/l.opts.TickInterval)))
	p.left = p.length
}

// endPausesLocked tells raft of the failed transfers whose pause ends with this tick.
func (l *Log) endPausesLocked() {
	for member, p := range l.transfers.pauses {
		if p.left--; p.left == 0 {
			l.rn.ReportSnapshot(member, raft.SnapshotFailure)
		}
	}
}

// queueSnapshotLocked takes raft's request to send a snapshot to a member. raft's message holds the position from which
// the member could continue by entries. When the transfer has its turn, sendSnapshot opens the content and puts its
// position into the message.
func (l *Log) queueSnapshotLocked(m *raftpb.Message) {
	s := &l.transfers
	if s.byMember[m.GetTo()] != nil {
		// raft has forgotten the last transfer, for example because this member lost and regained leadership. After the
		// failure raft asks again at the next heartbeat response.
		l.rn.ReportSnapshot(m.GetTo(), raft.SnapshotFailure)
		return
	}
	t := &transfer{message: m, index: m.GetSnapshot().GetMetadata().GetIndex()}
	s.byMember[t.to()] = t
	if _, pinned := s.pins[t.to()]; !pinned { // an earlier snapshot may still be restored there
		s.pins[t.to()] = newPin(t)
	}
	if p := s.pauses[t.to()]; p != nil {
		p.left = 0 // the member has answered in the meantime, and lags again
	}
	s.waiting = append(s.waiting, t)
	l.startTransfersLocked()
}

func (l *Log) startTransfersLocked() {
	s := &l.transfers
	for s.running < snapshotSends && len(s.waiting) > 0 {
		t := s.waiting[0]
		s.waiting = s.waiting[1:]
		s.running++
		l.background(func() { l.sendSnapshot(t) })
	}
}

// sendSnapshot opens the state machine's content and hands it to the transport, which reports the outcome.
func (l *Log) sendSnapshot(t *transfer) {
	content, err := l.openSnapshot(t)
	if err != nil {
		l.logUnsent(t.to(), err)
		l.ReportSnapshot(t.to(), raft.SnapshotFailure)
		return
	}
	t.message.Snapshot = content.Snapshot
	l.opts.Logger.Info("sending a snapshot", zap.String("remote-peer-id", fmt.Sprintf("%x", t.to())),
		zap.Uint64("snapshot-index", content.Snapshot.GetMetadata().GetIndex()), zap.Int64("bytes", content.Size))
	l.opts.Transport.SendSnapshot(t.message, content)
}

// unsentLogInterval is the shortest time between two log lines about snapshots that a member could not be sent. raft
// asks for the next snapshot every few seconds.
const unsentLogInterval = time.Minute

// logUnsent logs why a member could not be sent a snapshot. A change of leader or a stop is no failure.
func (l *Log) logUnsent(to uint64, err error) {
	if errors.Is(err, ErrNoLeader) || l.ctx.Err() != nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := l.opts.Clock.Now(); now.Sub(l.transfers.told[to]) >= unsentLogInterval {
		l.transfers.told[to] = now
		l.opts.Logger.Error("cannot send a snapshot to a member that needs one to catch up",
			zap.String("remote-peer-id", fmt.Sprintf("%x", to)), zap.Error(err))
	}
}

// openSnapshot returns the content to be sent, unless the transfer has become pointless.
func (l *Log) openSnapshot(t *transfer) (*StateSnapshot, error) {
	content, err := l.sm.OpenSnapshot(l.ctx, t.to(), t.index)
	if err != nil {
		return nil, fmt.Errorf("cannot open a copy of the store: %w", err)
	}
	if index := content.Snapshot.GetMetadata().GetIndex(); index < t.index {
		err = fmt.Errorf("the copy of the store ends at entry %d, but must reach entry %d", index, t.index)
	}
	l.mu.Lock()
	t.bytes, t.body = content.Size, content.Body
	if err == nil && (l.dead || !l.leads.Load() || l.term.Load() != t.message.GetTerm()) {
		err = ErrNoLeader
	}
	l.mu.Unlock()
	if err != nil {
		return nil, errors.Join(err, content.Body.Close())
	}
	content.Body = outgoing{content.Body, &t.sent}
	return content, nil
}

// endTransfersLocked ends the transfers that began in a term in which this member no longer leads. Their receivers
// would ignore the snapshots, perhaps after hours. The transport reports the failures.
func (l *Log) endTransfersLocked() {
	for _, t := range l.transfers.byMember {
		body := t.body
		if body == nil || l.leads.Load() && l.term.Load() == t.message.GetTerm() {
			continue
		}
		t.body = nil
		l.background(func() {
			l.opts.Logger.Info("ended a snapshot for a member, because this member no longer leads",
				zap.String("remote-peer-id", fmt.Sprintf("%x", t.to())), zap.Error(body.Close()))
		})
	}
}

// ReportSnapshot reports the outcome of a snapshot that Transport.SendSnapshot was given for member. After a failure
// and a pause, raft asks for another snapshot when it next hears from the member.
func (l *Log) ReportSnapshot(member uint64, status raft.SnapshotStatus) {
	l.mu.Lock()
	if l.dead {
		l.mu.Unlock()
		return
	}
	s := &l.transfers
	t := s.byMember[member]
	if t != nil {
		delete(s.byMember, member)
		s.running--
		l.startTransfersLocked()
		switch p := s.pins[member]; {
		case p == nil:
		case status == raft.SnapshotFinish:
			s.pins[member] = newPin(t)
		case p.of == t && !t.sent.Load(): // with the whole snapshot, a receiver that is only slow restores it later
			delete(s.pins, member)
		}
	}
	if status == raft.SnapshotFailure {
		l.pauseLocked(member)
	} else {
		delete(s.pauses, member)
		l.rn.ReportSnapshot(member, status)
	}
	l.advanceLocked()
	l.unlockAndWake()
	if t != nil {
		l.transferEnded(t, status)
	}
}

func (l *Log) transferEnded(t *transfer, status raft.SnapshotStatus) {
	info := TransferInfo{
		Member: t.to(),
		Index:  t.message.GetSnapshot().GetMetadata().GetIndex(),
		Bytes:  t.bytes,
	}
	tell := l.opts.Events.SnapshotSent
	if status == raft.SnapshotFailure {
		tell = l.opts.Events.SnapshotSendFailed
	}
	if tell != nil {
		tell(info)
	}
}
