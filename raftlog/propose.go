// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// Propose appends data to the log. It returns the state machine's Value for id once the entry is durable on a quorum
// and applied. id must be unique over all members and all time, and the state machine must find it in data. data must
// not be empty. The caller may reuse it after a success. After an error it belongs to the log.
//
// Without a leader Propose waits until there is a leader. If a leader is lost before the entry is committed, the log
// proposes data again to the next leader (see expire).
//
// After ErrTooManyRequests, ErrCannotSave, ErrDuplicateID and ErrNotProposed nothing was proposed. After
// ErrResultUnknown, ctx's other errors and any other context.DeadlineExceeded (see Options.ProposalTimeout) the
// proposal may still be applied. ErrStopped leaves both possible.
func (l *Log) Propose(ctx context.Context, id uint64, data []byte) (any, error) {
	entry, err := proposalEntry(id, data)
	if err != nil {
		return nil, l.proposalFailed(err)
	}
	admission, err := l.admit(ctx, Proposal{ID: id, Data: data})
	if err != nil {
		return nil, l.proposalFailed(err)
	}
	value, err := l.propose(ctx, proposal{id: id, entry: entry, deferrable: l.opts.deferrable(data)})
	l.window.Leave(admission, err)
	return value, err
}

// ProposeInTerm proposes data that only the leader of a term may propose. This member appends the entry as the leader
// of that term, or the entry never enters the log. It is neither forwarded nor proposed again. Errors as Propose's, and
// ErrNotLeader: the entry was not applied and never will be.
func (l *Log) ProposeInTerm(ctx context.Context, term, id uint64, data []byte) (any, error) {
	entry, err := proposalEntry(id, data)
	if err != nil {
		return nil, l.proposalFailed(err)
	}
	return l.propose(ctx, proposal{id: id, entry: entry, only: term})
}

func proposalEntry(id uint64, data []byte) (*raftpb.Entry, error) {
	if id == 0 || len(data) == 0 {
		return nil, fmt.Errorf("raftlog: a proposal needs an id and data, not %x and %d bytes", id, len(data))
	}
	return &raftpb.Entry{Data: data}, nil
}

// ProposeConfChange proposes a change of membership and returns when it is applied. cc.Id plays the part of Propose's
// id. since is the log's status from before the caller checked whether the change can be made. The change must be the
// next one after that, and is proposed in that term only: after another change, or the loss of the leader, the checks
// may no longer hold. Errors as Propose's, ErrConfChangePending, ErrLeaderChanged, and the errors of the state
// machine's CheckConfChange.
func (l *Log) ProposeConfChange(ctx context.Context, cc *raftpb.ConfChange, since Status) error {
	entry, err := confChangeEntry(cc, since)
	if err != nil {
		return l.proposalFailed(err)
	}
	_, err = l.propose(ctx, proposal{id: cc.GetId(), entry: entry})
	return err
}

func confChangeEntry(cc *raftpb.ConfChange, since Status) (*raftpb.Entry, error) {
	if cc.GetId() == 0 {
		return nil, errors.New("raftlog: a conf change needs an id")
	}
	data, err := proto.Marshal(cc)
	if err != nil {
		return nil, fmt.Errorf("raftlog: encode conf change: %w", err)
	}
	return &raftpb.Entry{Type: raftpb.EntryConfChange.Enum(), Term: &since.Term, Index: &since.AppliedIndex, Data: data}, nil
}

func (l *Log) propose(ctx context.Context, p proposal) (any, error) {
	if err := ctx.Err(); err != nil {
		return nil, l.proposalFailed(err)
	}
	p.w = waiters.Get().(*waiter)
	if err := l.enqueue(p); err != nil {
		recycle(p.w)
		return nil, l.proposalFailed(err)
	}
	inGroup := p.deferrable && l.props.queued() == 0
	// If no goroutine is writing, the proposer saves its own proposal. A lone client thus pays for no wake-up.
	if !inGroup && l.writer.role.acquire() {
		l.carry()
	}
	o := l.await(ctx, p)
	return o.Value, o.Err
}

// await returns the outcome of a queued proposal.
func (l *Log) await(ctx context.Context, p proposal) Outcome {
	var o Outcome
	select {
	case o = <-p.w.c:
	case <-ctx.Done():
		if l.props.cancel(p.id) {
			o.Err = p.w.endedBy(ctx.Err())
		} else {
			o = <-p.w.c // the outcome is on its way
		}
	}
	recycle(p.w)
	if o.Err != nil {
		o.Err = l.proposalFailed(o.Err)
	}
	return o
}

// Proposal is an argument of ProposeTogether. Its fields are Propose's arguments.
type Proposal struct {
	ID   uint64
	Data []byte
}

// ProposeTogether proposes several entries that follow each other directly in the log. It returns when each has an
// outcome. If the leader is lost, possibly only the first entries were committed. The others are then proposed again,
// and entries of other proposers may come between them. After an error nothing was proposed.
func (l *Log) ProposeTogether(ctx context.Context, all ...Proposal) ([]Outcome, error) {
	admission, err := l.admit(ctx, all...)
	if err != nil {
		return nil, l.proposalFailed(err)
	}
	outcomes, err := l.proposeTogether(ctx, all)
	last := err
	if len(outcomes) > 0 {
		last = outcomes[len(outcomes)-1].Err
	}
	l.window.Leave(admission, last)
	return outcomes, err
}

func (l *Log) proposeTogether(ctx context.Context, all []Proposal) ([]Outcome, error) {
	if err := ctx.Err(); err != nil {
		return nil, l.proposalFailed(err)
	}
	queued := make([]proposal, len(all))
	for i, p := range all {
		entry, err := proposalEntry(p.ID, p.Data)
		if err != nil {
			return nil, l.proposalFailed(err)
		}
		queued[i] = proposal{id: p.ID, entry: entry, more: i < len(all)-1, w: waiters.Get().(*waiter)}
	}
	if err := l.enqueue(queued...); err != nil {
		for _, p := range queued {
			recycle(p.w)
		}
		return nil, l.proposalFailed(err)
	}
	if l.writer.role.acquire() {
		l.carry()
	}
	outcomes := make([]Outcome, len(queued))
	for i, p := range queued {
		outcomes[i] = l.await(ctx, p)
	}
	return outcomes, nil
}

// enqueue queues proposals unless the log is overloaded.
func (l *Log) enqueue(all ...proposal) error {
	gap := l.opts.maxApplyGap
	if len(all) == 1 && l.opts.Urgent != nil && !isChange(all[0].entry) && l.opts.Urgent(all[0].entry.Data) {
		all[0].urgent = true
		gap *= urgentShare
	}
	if l.committed.Load() > l.applied.Load()+gap {
		return ErrTooManyRequests
	}
	if l.saveFailing.Load() {
		return ErrCannotSave
	}
	return l.props.add(all...)
}

func (l *Log) proposalFailed(err error) error {
	if l.opts.Events.ProposalFailed != nil {
		l.opts.Events.ProposalFailed(err)
	}
	return err
}

// Outcome is the outcome of a proposal: the state machine's Value, or an error. See Log.Propose for the errors.
type Outcome struct {
	Value any
	Err   error
}
