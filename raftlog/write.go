// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"keelson.io/keelson/raftlog/disk"
)

// batch holds the content of one Save: all of raft's append messages that were queued.
type batch struct {
	state    *raftpb.HardState
	messages []*raftpb.Message
	entries  []*raftpb.Entry // of all messages, in order
	// snapshot is a snapshot from another member, nil in most batches. It precedes entries, and messages holds only the
	// message that carries it.
	snapshot *raftpb.Snapshot
}

// writer holds the messages that are to be saved. Its role belongs to a proposer that saves its own batch, or to the
// writer goroutine (handed over through wake).
type writer struct {
	role *role
	wake chan struct{}

	// failed is a batch that a proposer could not save, and failure the reason. The writer goroutine retries it.
	// Guarded by role.
	failed  batch
	failure error

	hasWritten bool // Options.AfterFirstWrite is no longer due; guarded by role

	// Guarded by Log.mu.
	queue    []queuedAppend    // raft's append messages, in order
	held     *raftpb.HardState // newer than the last saved state, for the next batch; may be nil
	saving   int               // number of messages in the batch that is being saved
	reported savedEntry        // the last one that raft was told of
	acked    acknowledgement   // the last one that was queued

	committed uint64 // the commit index that is saved; guarded by Log.mu
}

// enqueueLocked queues an append message. A message that only moves the commit index needs no sync of its own: its
// state is held until the next save.
func (w *writer) enqueueLocked(m *raftpb.Message) {
	if m.Term != nil {
		w.held = &raftpb.HardState{Term: m.Term, Vote: m.Vote, Commit: m.Commit}
	}
	m.Responses = w.acked.withoutRepeats(m)
	if len(m.GetEntries()) > 0 || len(m.GetResponses()) > 0 || m.Snapshot != nil {
		w.queue = append(w.queue, queuedAppend{m, w.held})
	}
}

// takeLocked makes a batch of the queued append messages. A message that carries a snapshot is a batch of its own.
func (w *writer) takeLocked() batch {
	if len(w.queue) == 0 {
		return batch{}
	}
	n := slices.IndexFunc(w.queue, func(q queuedAppend) bool { return q.message.Snapshot != nil })
	var b batch
	switch {
	case n < 0:
		n = len(w.queue)
	case n == 0:
		n, b.snapshot = 1, w.queue[0].message.GetSnapshot()
	}
	b.messages = make([]*raftpb.Message, n)
	for i, q := range w.queue[:n] {
		b.messages[i] = q.message
	}
	if n == len(w.queue) {
		b.state, w.held = w.held, nil
		clear(w.queue)
		w.queue = w.queue[:0]
	} else {
		// The newest state may commit entries that are in a later batch.
		b.state, w.queue = w.queue[n-1].state, w.queue[n:]
	}
	w.saving = n
	b.gather()
	return b
}

// savedEntry is an entry that is durable, and the term in which raft has asked for that.
type savedEntry struct{ index, term, askedIn uint64 }

// repeatsLocked says whether a response tells raft of the same saved entry as the one before. While a sync runs, raft
// adds such a response to every append message, also to one that only moves the commit index, in case the term changes
// meanwhile. Within one term it has no use for it, and logs "missing from unstable log".
func (w *writer) repeatsLocked(r *raftpb.Message) bool {
	if r.GetType() != raftpb.MsgStorageAppendResp {
		return false
	}
	before := w.reported
	w.reported = savedEntry{r.GetIndex(), r.GetLogTerm(), r.GetTerm()}
	return w.reported == before && r.Snapshot == nil
}

// idleLocked says that no message waits to be saved.
func (w *writer) idleLocked() bool { return len(w.queue) == 0 && w.saving == 0 }

// queuedAppend is an append message of raft, with the newest hard state at the time when it was queued.
type queuedAppend struct {
	message *raftpb.Message
	state   *raftpb.HardState
}

func (b *batch) empty() bool { return len(b.messages) == 0 }

// carry writes one batch in the goroutine of a proposer, which has acquired the writer's role, and applies the entries
// that this commits. Later messages are left to the writer and applier goroutines.
func (l *Log) carry() {
	defer endByPanic()
	b := l.collect(batch{})
	if !b.empty() {
		if err := l.save(&b); err != nil {
			l.writer.failed, l.writer.failure = b, err
			l.writer.wake <- struct{}{} // the role goes along
			return
		}
		l.finish(b)
	}
	if l.props.queued() > 0 && l.leader.Load() != raft.None || !l.writer.role.release() {
		l.writer.wake <- struct{}{}
	}
	if l.applier.role.acquire() {
		l.applyOnce()
	}
}

// endByPanic has a panic end the process in any goroutine. net/http recovers the panics of its goroutines, in which
// proposers run, too. The roles would then never be released, and a leader would remain leader but apply nothing.
func endByPanic() {
	if p := recover(); p != nil {
		reason := fmt.Sprintf("%v\n\n%s", p, debug.Stack())
		go panic(reason)
		select {}
	}
}

// runWriter writes batches whenever it receives the writer's role through wake.
func (l *Log) runWriter() {
	defer l.goroutines.Done()
	for {
		select {
		case <-l.writer.wake:
			l.write()
		case <-l.quit:
			return
		}
	}
}

// write writes batch after batch until nothing is left, and releases the writer's role.
func (l *Log) write() {
	b, err := l.writer.failed, l.writer.failure
	l.writer.failed, l.writer.failure = batch{}, nil
	for {
		if err != nil {
			b = l.retry(b, err)
		}
		b, err = l.collect(b), nil
		if !b.empty() {
			err = l.save(&b)
		} else if l.writer.role.release() {
			return
		}
	}
}

// collect tells raft that saved is durable, gives raft the queued proposals as one message, and returns the next batch
// to save, which may be empty.
func (l *Log) collect(saved batch) batch {
	l.mu.Lock()
	if l.dead {
		l.mu.Unlock()
		l.abandon(saved)
		return batch{}
	}
	l.stepSavedLocked(saved)
	l.advanceLocked() // updates leader and term
	l.stepProposalsLocked()
	l.advanceLocked()
	l.leaderAppeared = false
	b := l.writer.takeLocked()
	if b.snapshot != nil {
		l.install.phase = installSaving
	}
	applies := len(l.applier.queue) > 0
	l.mu.Unlock()
	l.sendOutbound()
	if applies {
		l.wakeApplier()
	}
	return b
}

// finish tells raft that saved is durable. The caller applies the entries that this commits.
func (l *Log) finish(saved batch) {
	l.mu.Lock()
	if l.dead {
		l.mu.Unlock()
		l.abandon(saved)
		return
	}
	l.stepSavedLocked(saved)
	l.advanceLocked()
	l.mu.Unlock()
	l.sendOutbound()
}

// abandon drops a batch of a log that has died, and releases the roles of an installation.
func (l *Log) abandon(b batch) {
	if b.snapshot != nil {
		l.releaseInstall()
	}
}

// stepProposalsLocked gives raft the queued proposals as one message. The proposals keep waiting while there is no
// leader, and until the next tick at least while leadership is being transferred.
func (l *Log) stepProposalsLocked() {
	if l.leader.Load() == raft.None || l.refused {
		return
	}
	taken := l.inTimeLocked(l.props.take(l.opts.MaxBatchEntries, l.opts.maxBatchBytes, l.term.Load()))
	if len(taken) == 0 {
		return
	}
	entries := make([]*raftpb.Entry, len(taken))
	for i, p := range taken {
		entries[i] = p.entry
	}
	m := &raftpb.Message{Type: raftpb.MsgProp.Enum(), From: new(l.identity.MemberID), Entries: entries}
	err := l.rn.Step(m)
	if errors.Is(err, raft.ErrProposalDropped) {
		l.refused = true
		l.props.putBack(taken)
		taken = taken[:0]
	}
	for i, p := range taken {
		switch {
		case err != nil:
			l.props.fail(p.id, err)
		case m.Entries[i] != p.entry:
			// raft puts an empty entry in place of a conf change that comes too early.
			l.props.fail(p.id, ErrConfChangePending)
		}
	}
	l.props.giveBack(taken)
	if err == nil {
		l.noteChangesLocked(entries)
	}
}

// inTimeLocked removes, and fails, the proposals that this member may no longer make.
func (l *Log) inTimeLocked(taken []proposal) []proposal {
	return slices.DeleteFunc(taken, func(p proposal) bool {
		err := l.tooLateLocked(p)
		if err != nil {
			l.props.fail(p.id, err)
		}
		return err != nil
	})
}

// tooLateLocked returns why this member may no longer make a proposal, nil if it may.
func (l *Log) tooLateLocked(p proposal) error {
	switch term := l.term.Load(); {
	case isChange(p.entry) && p.entry.GetTerm() != term:
		return ErrLeaderChanged
	case l.supersededLocked(p.entry):
		return ErrConfChangePending
	case p.only != 0 && (p.only != term || !l.leads.Load()):
		return ErrNotLeader
	}
	return nil
}

// stepSavedLocked delivers the responses of b's messages to raft and to other members. The responses of a snapshot wait
// until the state machine is restored from it.
func (l *Log) stepSavedLocked(b batch) {
	if !b.empty() {
		l.waits.lastSync = l.waits.sync
	}
	l.writer.saving, l.waits.sync = 0, 0
	l.writer.committed = max(l.writer.committed, b.state.GetCommit())
	if b.snapshot != nil {
		l.restoreLaterLocked(b)
		return
	}
	for _, m := range b.messages {
		l.stepResponsesLocked(m)
	}
}

func (l *Log) stepResponsesLocked(m *raftpb.Message) {
	for _, r := range m.GetResponses() {
		switch {
		case r.GetTo() != l.identity.MemberID:
			l.queueOutboundLocked(r)
		case l.writer.repeatsLocked(r):
		case l.install.phase == installRestoring:
			l.install.responses = append(l.install.responses, r)
		default:
			l.stepLocalLocked(r)
		}
	}
}

// gather lists the entries of b's messages.
func (b *batch) gather() {
	for _, m := range b.messages {
		if b.entries == nil {
			b.entries = m.GetEntries()
		} else {
			b.entries = append(b.entries[:len(b.entries):len(b.entries)], m.GetEntries()...)
		}
	}
}

// save makes b durable in the log and available to raft. After an error b is not saved; see retry.
func (l *Log) save(b *batch) error {
	start := l.opts.Clock.Now()
	if err := l.store(b); err != nil {
		return err
	}
	l.noteSync(b.entries, l.opts.Clock.Since(start))
	if err := l.remember(b); err != nil {
		return err
	}
	if err := l.reportFirstWrite(b); err != nil {
		l.die(err) // with its own message, because the WAL is not at fault
		return err
	}
	if l.opts.Events.Saved != nil {
		l.opts.Events.Saved(len(b.entries))
	}
	return nil
}

// reportFirstWrite calls Options.AfterFirstWrite if that is due. A batch that only answers a pre-vote writes nothing.
func (l *Log) reportFirstWrite(b *batch) error {
	hasData := len(b.entries) > 0 || b.snapshot != nil
	if l.writer.hasWritten || !hasData || l.opts.AfterFirstWrite == nil {
		return nil
	}
	l.writer.hasWritten = true
	return l.opts.AfterFirstWrite()
}

// store makes b durable.
func (l *Log) store(b *batch) error {
	if b.snapshot == nil {
		return l.storage.Save(b.state, b.entries)
	}
	index := b.snapshot.GetMetadata().GetIndex()
	// Entries after the snapshot that the state commits are not saved yet.
	state := &raftpb.HardState{Term: b.state.Term, Vote: b.state.Vote, Commit: new(min(index, b.state.GetCommit()))}
	if err := l.storage.SaveReceived(b.snapshot, state); err != nil || len(b.entries) == 0 {
		return err
	}
	return l.storage.Save(b.state, b.entries)
}

// remember adds the saved entries to the log that raft reads.
func (l *Log) remember(b *batch) error {
	if b.snapshot != nil {
		if err := l.mem.begin(b.snapshot); err != nil {
			return fmt.Errorf("cannot restart the WAL after snapshot %d: %w", b.snapshot.GetMetadata().GetIndex(), err)
		}
	}
	for _, m := range b.messages {
		// One call for each message, because a later message may replace entries of an earlier message.
		if err := l.mem.Append(m.GetEntries()); err != nil {
			return err
		}
	}
	return nil
}

// Waiting times between attempts to save a batch.
const (
	minRetryDelay = 10 * time.Millisecond
	maxRetryDelay = time.Second
)

// retry saves b after an attempt that failed with err. It tries until a save succeeds, a failure is final, or the log
// dies. Proposals are refused in the meantime. It returns b, or an empty batch if b was not saved.
func (l *Log) retry(b batch, err error) batch {
	start := l.opts.Clock.Now()
	for delay := minRetryDelay; err != nil; delay = min(2*delay, maxRetryDelay) {
		if !errors.Is(err, disk.ErrNotSaved) {
			l.die(fmt.Errorf("cannot write to the WAL: %w", err))
			l.abandon(b)
			return batch{}
		}
		if delay == minRetryDelay {
			l.saveFailing.Store(true)
			l.diskFailing(err)
		}
		if !l.sleep(delay) {
			l.abandon(b)
			return batch{}
		}
		if err = l.storage.Reopen(); err == nil {
			err = l.save(&b)
		}
	}
	l.saveFailing.Store(false)
	after := l.opts.Clock.Now().Sub(start)
	l.opts.Logger.Info("writing to the WAL works again after a failure", zap.Duration("after", after), zap.Int("entries", len(b.entries)))
	if l.opts.Events.DiskRecovered != nil {
		l.opts.Events.DiskRecovered(after)
	}
	return b
}

func (l *Log) diskFailing(err error) {
	l.opts.Logger.Error("cannot write to the WAL, so this member rejects writes until a retry succeeds", zap.Error(err))
	if l.opts.Events.DiskFailing != nil {
		l.opts.Events.DiskFailing(err)
	}
}

// sleep waits for d. It returns false at once when the log dies.
func (l *Log) sleep(d time.Duration) bool {
	t := l.opts.Clock.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.Chan():
		return true
	case <-l.done:
		return false
	}
}
