// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"context"
	"errors"
	"time"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/raftlog/pacing"
)

// This file carries out what package pacing decides.

// heldGroup holds back the queue of proposals while it has only deferrable ones. Guarded by proposals.mu.
type heldGroup struct {
	pacing.Gathering
	opts  *Options
	due   func() // is called when the group has waited long enough
	timer clockwork.Timer
}

// holds says that the queue is not to be given to raft.
func (g *heldGroup) holds() bool { return g.Size() > 0 }

// add notes a proposal that is queued behind some others.
func (g *heldGroup) add(p proposal, queued int) {
	leavesAnyway := queued > 0 && !g.holds()
	switch {
	case !p.deferrable || leavesAnyway || !g.Join(g.opts.Clock.Now()):
		g.release()
	case g.Size() == 1:
		g.timer = g.opts.Clock.AfterFunc(pacing.MaxGather, g.due)
	}
}

// release lets the queue go. The caller wakes the writer.
func (g *heldGroup) release() {
	if !g.holds() {
		return
	}
	g.timer.Stop()
	open := g.Close(g.opts.Clock.Now())
	if g.opts.Events.Gathered != nil {
		g.opts.Events.Gathered(open)
	}
}

// releaseGroup has the writer take the proposals that wait for others.
func (l *Log) releaseGroup() {
	l.props.mu.Lock()
	l.props.group.release()
	l.props.mu.Unlock()
	l.wakeWriter()
}

// deferrable says whether a proposal may wait in a group.
func (o *Options) deferrable(data []byte) bool {
	return o.Pacing && o.Deferrable != nil && len(data) <= pacing.SmallBytes && o.Deferrable(data)
}

// startPacing connects the group and the window to the log.
func (l *Log) startPacing() {
	l.props.group = heldGroup{opts: &l.opts, due: l.releaseGroup}
	l.window = pacing.NewWindow(pacing.Options{
		Clock:   l.opts.Clock,
		MaxWait: l.opts.ProposalTimeout,
		// As much as the log would take without pacing.
		MaxWaitingBytes: int64(l.opts.maxPendingBytes + l.opts.BacklogBytes),
		Overloaded:      l.opts.Overloaded,
		Stopped:         l.done,
	})
}

// admit waits until some proposals may be queued. Unless it fails, the caller must leave the window.
func (l *Log) admit(ctx context.Context, all ...Proposal) (pacing.Admission, error) {
	if !l.opts.Pacing {
		return pacing.Admission{}, nil
	}
	bytes := 0
	for _, p := range all {
		bytes += len(p.Data)
	}
	admission, err := l.window.Admit(ctx, int64(bytes))
	if admission.Waited > 0 {
		l.noteWait(all, admission.Waited)
	}
	if err != nil {
		return admission, l.notAdmitted(err, admission.Waited)
	}
	return admission, nil
}

func (l *Log) noteWait(all []Proposal, waited time.Duration) {
	if l.opts.Events.Delayed != nil {
		l.opts.Events.Delayed(waited)
	}
	if l.opts.Restamp != nil {
		for _, p := range all {
			l.opts.Restamp(p.Data, l.opts.Clock.Now())
		}
	}
}

// notAdmitted returns the log's error for one of the window.
func (l *Log) notAdmitted(err error, waited time.Duration) error {
	busy := errors.Is(err, pacing.ErrBusy)
	awaitedLeader := busy && waited > 0 && l.leader.Load() == raft.None
	switch {
	case awaitedLeader || errors.Is(err, context.DeadlineExceeded):
		return ErrNotProposed // as from the queue, so that a client may try another member
	case busy:
		if l.opts.Events.NoRoom != nil {
			l.opts.Events.NoRoom()
		}
		if waited > 0 {
			return ErrNoRoom
		}
		return ErrTooManyRequests
	case errors.Is(err, pacing.ErrStopped):
		return ErrStopped
	}
	return err
}

// noteSync tells the window how long the save of some entries took.
func (l *Log) noteSync(entries []*raftpb.Entry, took time.Duration) {
	bytes := 0
	for _, e := range entries {
		bytes += len(e.GetData())
	}
	l.window.Synced(len(entries), bytes, took)
}
