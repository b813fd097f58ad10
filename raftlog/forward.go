// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// A member that does not lead forwards its proposals to the leader as a MsgProp. The message is stamped with the term
// in which this member knows the leader. raft ignores it in any later term, so a proposal can enter the log in that
// term only. The leader returns a change of membership that it declines as a MsgProp with Reject.
//
// Forwarded messages are numbered, so that a message delivered twice enters the log once. The numbers restart with
// every run of a member. A random ID tells the runs apart, since the clock may have been set back. An etcd member
// neither stamps nor numbers its messages, and ignores the numbers of others.

// newRunID returns the random ID of this run of the member.
func newRunID() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.BigEndian.Uint64(b[:])
}

// forwardsWindow is how far behind the newest MsgProp of a run an earlier MsgProp may arrive. Later arrivals are
// dropped, as the network might drop them. maxForwards bounds the runs that are distinguished within one term. Beyond
// it the oldest run is forgotten.
const (
	forwardsWindow = 1024
	maxForwards    = 256
)

// origin is a run of a member.
type origin struct{ member, run uint64 }

// forwards records the MsgProps that arrived in one term.
type forwards struct {
	term     uint64
	byOrigin map[origin]*numbers
	origins  []origin // oldest first
}

// first records a number. It returns false if the number was recorded before or is too old to tell.
func (f *forwards) first(term uint64, from origin, number uint64) bool {
	if f.byOrigin == nil || term != f.term {
		*f = forwards{term: term, byOrigin: make(map[origin]*numbers)}
	}
	n := f.byOrigin[from]
	if n == nil {
		if len(f.origins) == maxForwards {
			delete(f.byOrigin, f.origins[0])
			f.origins = f.origins[1:]
		}
		n = new(numbers)
		f.byOrigin[from] = n
		f.origins = append(f.origins, from)
	}
	return n.first(number)
}

// numbers records the MsgProps that arrived from one run.
type numbers struct {
	newest uint64
	seen   [forwardsWindow / 64]uint64 // by number modulo the window
}

// first records a number. It returns false if the number was recorded before or is too old to tell.
func (n *numbers) first(number uint64) bool {
	word, bit := &n.seen[number/64%uint64(len(n.seen))], uint64(1)<<(number%64)
	switch {
	case number > n.newest:
		n.forget(number)
	case n.newest-number >= forwardsWindow || *word&bit != 0:
		return false
	}
	*word |= bit
	return true
}

// forget moves the window so that number is its newest.
func (n *numbers) forget(number uint64) {
	if number-n.newest >= forwardsWindow {
		n.seen = [len(n.seen)]uint64{}
	} else {
		for i := n.newest + 1; i <= number; i++ {
			n.seen[i/64%uint64(len(n.seen))] &^= 1 << (i % 64)
		}
	}
	n.newest = number
}

// inbox holds the leader's record of forwarded proposals. Guarded by Log.mu.
type inbox struct {
	forwards forwards
	deferred []deferral // for the next tick, when raft may accept them
	count    int        // entries of deferred
	bytes    uint64     // payload of deferred
	changed  logPlace   // the last change of membership given to raft
}

// deferral is a MsgProp that waits.
type deferral struct {
	m     *raftpb.Message
	ticks uint64 // that it has waited
}

// deferLocked keeps a MsgProp for the next tick, within the bounds of this member's own proposals and of what it keeps
// for others.
func (i *inbox) deferLocked(m *raftpb.Message, ticks uint64, opts *Options) {
	bytes := uint64(0)
	for _, e := range m.GetEntries() {
		bytes += uint64(len(e.GetData()))
	}
	n := i.count + len(m.GetEntries())
	if n <= opts.maxPendingProposals && i.bytes+bytes <= min(opts.maxPendingBytes, opts.BacklogBytes) {
		i.deferred = append(i.deferred, deferral{m, ticks})
		i.count, i.bytes = n, i.bytes+bytes
	}
}

// takeLocked removes and returns the deferred messages.
func (i *inbox) takeLocked() []deferral {
	deferred := i.deferred
	i.deferred, i.count, i.bytes = nil, 0, 0
	return deferred
}

// stepForwardedLocked gives raft a MsgProp of another member. The message is dropped if its sender is not a member or
// if this member does not lead in the message's term. While leadership is being transferred the message waits, as a
// local proposal does: if the transfer fails, the sender would not repeat it.
func (l *Log) stepForwardedLocked(m *raftpb.Message) error {
	if m.GetReject() { // by declineLocked
		l.declined(m)
		return nil
	}
	if !l.leads.Load() || m.GetTerm() != 0 && m.GetTerm() != l.term.Load() || !isMember(l.conf, m.GetFrom()) {
		return nil
	}
	if number := m.GetIndex(); number != 0 && !l.inbox.forwards.first(m.GetTerm(), origin{m.GetFrom(), m.GetLogTerm()}, number) {
		return nil
	}
	return l.stepOrDeferLocked(m, 0)
}

func isMember(conf *raftpb.ConfState, id uint64) bool {
	return slices.Contains(conf.GetVoters(), id) || slices.Contains(conf.GetLearners(), id) || slices.Contains(conf.GetVotersOutgoing(), id)
}

// stepOrDeferLocked gives raft a MsgProp and defers what raft refuses: the whole message while leadership is being
// transferred or a majority does not save entries, and changes of membership while an earlier change is not applied
// yet. It also defers messages while the leader refuses even urgent proposals of its own, because too many entries wait
// to be applied. It declines superseded changes.
func (l *Log) stepOrDeferLocked(m *raftpb.Message, ticks uint64) error {
	if l.refused || l.committed.Load() > l.applied.Load()+urgentShare*l.opts.maxApplyGap {
		l.inbox.deferLocked(m, ticks, &l.opts)
		return nil
	}
	late, m := split(m, l.supersededLocked)
	if late != nil {
		l.declineLocked(late)
	}
	if m != nil && l.changePendingLocked() {
		var changes *raftpb.Message
		if changes, m = split(m, isChange); changes != nil {
			l.inbox.deferLocked(changes, ticks, &l.opts)
		}
	}
	if m == nil {
		return nil
	}
	entries := slices.Clone(m.GetEntries())
	err := l.rn.Step(m)
	if errors.Is(err, raft.ErrProposalDropped) {
		l.refused = true
		l.inbox.deferLocked(withEntries(m, entries), ticks, &l.opts) // raft may have replaced changes in m
		return nil
	}
	if err != nil {
		return err
	}
	// raft puts an empty entry in place of a conf change that comes too early.
	var early []*raftpb.Entry
	for i, e := range entries {
		if m.Entries[i] != e {
			early = append(early, e)
		}
	}
	if len(early) > 0 {
		l.inbox.deferLocked(withEntries(m, early), ticks, &l.opts)
	}
	l.noteChangesLocked(entries)
	return nil
}

// split divides m into a message with the entries that pick selects and one with the others. A message without entries
// is nil.
func split(m *raftpb.Message, pick func(*raftpb.Entry) bool) (picked, rest *raftpb.Message) {
	if !slices.ContainsFunc(m.GetEntries(), pick) {
		return nil, m
	}
	var in, out []*raftpb.Entry
	for _, e := range m.GetEntries() {
		if pick(e) {
			in = append(in, e)
		} else {
			out = append(out, e)
		}
	}
	if len(out) > 0 {
		rest = withEntries(m, out)
	}
	return withEntries(m, in), rest
}

func withEntries(m *raftpb.Message, entries []*raftpb.Entry) *raftpb.Message {
	return &raftpb.Message{Type: m.Type, From: m.From, To: m.To, Term: m.Term, Entries: entries}
}

// logPlace identifies an entry by its term and index.
type logPlace struct{ term, index uint64 }

// noteChangesLocked records the position of changes of membership that raft was just given, or of the empty entries
// that raft put in their places. Until that entry is applied, raft would replace each further change by an empty entry.
func (l *Log) noteChangesLocked(entries []*raftpb.Entry) {
	if slices.ContainsFunc(entries, isChange) {
		l.advanceLocked() // updates lastIndex
		l.inbox.changed = logPlace{l.term.Load(), l.lastIndex}
	}
}

func isChange(e *raftpb.Entry) bool { return e.GetType() != raftpb.EntryNormal }

// changePendingLocked says that raft would refuse a change of membership now.
func (l *Log) changePendingLocked() bool {
	return l.inbox.changed.term == l.term.Load() && l.rn.BasicStatus().Applied < l.inbox.changed.index
}

// supersededLocked says that e is a change of membership, and that another one was applied since e was requested. The
// checks before the request counted on other members. An etcd's entries don't say when they were requested.
func (l *Log) supersededLocked(e *raftpb.Entry) bool {
	return isChange(e) && e.GetIndex() != 0 && e.GetIndex() < l.confIndex
}

// declineLocked returns superseded changes to their proposer, which can then request them anew.
func (l *Log) declineLocked(m *raftpb.Message) {
	l.queueOutboundLocked(&raftpb.Message{
		Type: raftpb.MsgProp.Enum(), From: new(l.identity.MemberID), To: m.From, Reject: new(true), Entries: m.GetEntries(),
	})
}

// declined fails the changes of this member that the leader has returned.
func (l *Log) declined(m *raftpb.Message) {
	for _, e := range m.GetEntries() {
		if change, err := decodeConfChange(e); err == nil {
			l.props.decline(change.ID, e)
		}
	}
}

// retryDeferredLocked gives raft the deferred messages again, unless their proposers have given up by now. raft ignores
// messages of earlier terms.
func (l *Log) retryDeferredLocked() {
	deferred := l.inbox.takeLocked()
	if !l.leads.Load() {
		return
	}
	for _, d := range deferred {
		if d.ticks >= l.props.maxTicks {
			continue
		}
		if err := l.stepOrDeferLocked(d.m, d.ticks+1); err != nil {
			l.opts.Logger.Sugar().Warnf("cannot take a forwarded proposal: %v", err)
		}
	}
}
