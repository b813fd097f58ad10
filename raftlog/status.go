// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

// Status is the state of a log. Each field is consistent by itself only.
type Status struct {
	MemberID, ClusterID uint64
	// Leader is the leading member, 0 if no leader is known. Lead says that this member leads.
	Leader, Term uint64
	Lead         bool
	// Learner says that this member has no vote.
	Learner bool
	// CommitIndex and AppliedIndex are the last committed and the last applied entry.
	CommitIndex, AppliedIndex uint64
	// PendingProposals is the number of proposals whose proposers wait.
	PendingProposals int
	// NoSpace says that proposals are refused because the log cannot be saved.
	NoSpace bool
	// Err is the reason why the log died. It is nil while the log runs and after an orderly Stop.
	Err error
}

// Status returns the log's state. It is cheap.
func (l *Log) Status() Status {
	s := Status{
		MemberID:         l.identity.MemberID,
		ClusterID:        l.identity.ClusterID,
		Leader:           l.leader.Load(),
		Term:             l.term.Load(),
		Lead:             l.leads.Load(),
		Learner:          l.learner.Load(),
		CommitIndex:      l.committed.Load(),
		AppliedIndex:     l.applied.Load(),
		PendingProposals: l.props.pending(),
		NoSpace:          l.saveFailing.Load(),
	}
	if err := l.err.Load(); err != nil {
		s.Err = *err
	}
	return s
}

// DelayedBytes returns the size of the large proposals that wait for room. See Options.Pacing.
func (l *Log) DelayedBytes() int64 { return l.window.WaitingBytes() }

// FreeBytes returns the space left to the log, and to its snapshots. They may share a disk.
func (l *Log) FreeBytes() (log, snapshots uint64, err error) { return l.storage.FreeBytes() }

// Term returns the current term.
func (l *Log) Term() uint64 { return l.term.Load() }

// Leader returns the leading member, 0 if no leader is known.
func (l *Log) Leader() uint64 { return l.leader.Load() }

// LeaderChanged returns a channel that is closed when the leader changes or is lost.
func (l *Log) LeaderChanged() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leaderChanged
}

// Done returns a channel that is closed when the log dies of an error or is stopped.
func (l *Log) Done() <-chan struct{} { return l.done }
