// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"errors"

	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/raftlog/disk"
)

// Manual is a log without goroutines. Its caller takes the steps of the writer, the applier and the ticker. A
// simulation can thus control the order of events, and the same steps have the same result.
//
// All methods of a Manual and of its Log must be called by one goroutine. The Log's blocking methods (Propose,
// ProposeConfChange, ReadIndex, TransferLeadership, Stop) must not be called. raft draws election timeouts from
// crypto/rand.Reader; replace it by a seeded reader to repeat a run.
type Manual struct {
	l      *Log
	batch  batch // saved, or to be saved again if failed is set
	saved  bool  // batch is saved and FinishSave must be called
	failed error
	jobs   []func() // for Background
}

// OpenManual reads the log or begins one, as Open does. Errors as Open's.
func OpenManual(opts Options, sm StateMachine) (*Manual, error) {
	l, err := prepare(opts, sm)
	if err != nil {
		return nil, err
	}
	m := &Manual{l: l}
	l.manual = m
	// The caller keeps the roles for good.
	l.writer.role.acquire()
	l.applier.role.acquire()
	l.mu.Lock()
	l.campaignLocked()
	m.release()
	return m, nil
}

// release collects raft's output, unlocks the log and sends messages.
func (m *Manual) release() {
	m.l.advanceLocked()
	m.l.mu.Unlock()
	m.l.sendOutbound()
}

// Log returns the log, for Step, Status, Progress and reports.
func (m *Manual) Log() *Log { return m.l }

// Tick advances raft's clock by one TickInterval.
func (m *Manual) Tick() { m.l.tick() }

// Propose queues data, as Log.Propose, for the next batch. The channel is sent one Outcome.
func (m *Manual) Propose(id uint64, data []byte) <-chan Outcome {
	entry, err := proposalEntry(id, data)
	return m.enqueue(id, entry, err)
}

// ProposeConfChange queues a change of membership, as Log.ProposeConfChange. The channel is sent one Outcome.
func (m *Manual) ProposeConfChange(cc *raftpb.ConfChange) <-chan Outcome {
	entry, err := confChangeEntry(cc, m.l.Status())
	return m.enqueue(cc.GetId(), entry, err)
}

func (m *Manual) enqueue(id uint64, entry *raftpb.Entry, err error) <-chan Outcome {
	w := &waiter{c: make(chan Outcome, 1)}
	if err == nil {
		err = m.l.enqueue(proposal{id: id, entry: entry, w: w})
	}
	if err != nil {
		w.c <- Outcome{Err: m.l.proposalFailed(err)}
	}
	return w.c
}

// ReadIndex begins a read, as Log.ReadIndex does. The channel is sent nil when the local state may be read.
func (m *Manual) ReadIndex() <-chan error {
	c := make(chan error, 1)
	if m.l.localReads.Load() {
		c <- nil
		return c
	}
	m.l.mu.Lock()
	if m.l.dead {
		m.l.mu.Unlock()
		c <- m.l.readFailed(ErrStopped)
		return c
	}
	b := m.l.reads.joinLocked(m.l)
	b.tell = append(b.tell, c)
	m.release()
	return c
}

// Transfer starts a transfer of leadership to a voter, or to the best candidate if to is 0. Errors: ErrNoLeader,
// ErrStopped.
func (m *Manual) Transfer(to uint64) error {
	return m.l.transfer(to)
}

// BeginSave collects the next batch, including queued proposals, and gives it to Storage.Save. It returns false if
// there is nothing to save, if the last batch is not finished, or if Save failed. If the failure is not final, the next
// call retries the batch after Storage.Reopen.
func (m *Manual) BeginSave() bool {
	if m.saved {
		return false
	}
	err := m.failed
	if err != nil {
		err = m.l.storage.Reopen()
	} else if m.batch = m.l.collect(batch{}); m.batch.empty() {
		return false
	}
	if err == nil {
		err = m.l.store(&m.batch)
	}
	m.failed = err
	switch {
	case err == nil:
		m.saved = true
		m.l.saveFailing.Store(false)
	case errors.Is(err, disk.ErrNotSaved):
		m.l.saveFailing.Store(true)
	default:
		m.l.die(err)
		m.batch = batch{}
	}
	return m.saved
}

// FinishSave tells raft that the batch of BeginSave is durable. Without such a batch it does nothing.
func (m *Manual) FinishSave() {
	if !m.saved {
		return
	}
	b := m.batch
	m.batch, m.saved = batch{}, false
	if err := m.l.remember(&b); err != nil {
		m.l.die(err)
		return
	}
	m.l.finish(b)
}

// Apply applies the committed entries as one batch, or restores a saved snapshot. It returns false if there is neither.
func (m *Manual) Apply() bool {
	l := m.l
	if l.install.saved != nil {
		l.restore()
		l.applier.next = l.stepApplied(nil)
		return true
	}
	next := l.applier.next
	if l.applier.next = nil; len(next) == 0 {
		next = l.stepApplied(nil)
	}
	if len(next) == 0 {
		return false
	}
	l.apply(next)
	l.applier.next = l.stepApplied(next)
	return true
}

// Background runs the next queued background job, such as making a snapshot or opening one for a member. Jobs run in
// the order in which they were queued. It returns false if the queue is empty.
func (m *Manual) Background() bool {
	if len(m.jobs) == 0 {
		return false
	}
	job := m.jobs[0]
	m.jobs = m.jobs[1:]
	job()
	return true
}

// Crash ends the log as a crash of the process does: nothing is saved or closed. All waiting callers are sent
// ErrStopped.
func (m *Manual) Crash() {
	m.l.die(nil)
	m.jobs = nil
}

// stepSnapshot applies all committed entries and gives raft the offer. A snapshot that is being made is finished first.
func (m *Manual) stepSnapshot(o *offer) error {
	for {
		for m.Apply() {
		}
		m.l.takeOffered()
		select {
		case err := <-o.done:
			return err
		default:
		}
		if !m.Background() {
			m.l.withdraw(o)
			return ErrStateTransfer // an earlier snapshot is not restored yet
		}
	}
}
