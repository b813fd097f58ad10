// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"bytes"
	"sync"

	"go.etcd.io/raft/v3/raftpb"
)

// outbox holds messages to other members until they are given to the transport.
type outbox struct {
	// order is held while messages go to the transport, so that they leave in raft's order. It is taken before Log.mu.
	order sync.Mutex

	// Guarded by Log.mu.
	queue      []*raftpb.Message
	heartbeats heartbeatNumbers
	run        uint64 // random ID of this run of the member
	forwarded  uint64 // number of the last MsgProp sent in this run
	// unanswered has the last MsgApp with entries for each member, until that member answers any MsgApp.
	unanswered map[uint64]appendStart
}

// appendStart is the term of a MsgApp, and the index that its entries follow.
type appendStart struct{ term, index uint64 }

// trimRepeatedLocked leaves the entries out of a probe that repeats an unanswered one. raft repeats a probe after each
// heartbeat, and so for each linearizable read, and a member whose disk hangs still answers heartbeats. If the first
// probe was lost, the answer to the empty one makes raft send the entries.
func (o *outbox) trimRepeatedLocked(m *raftpb.Message) {
	start := appendStart{m.GetTerm(), m.GetIndex()}
	switch {
	case len(m.GetEntries()) == 0:
	case o.unanswered[m.GetTo()] != start:
		o.unanswered[m.GetTo()] = start
	case len(m.Entries[0].GetData()) == 0:
		m.Entries = m.Entries[:1] // by a leader's first entry, a member finds that its history has forked
	default:
		m.Entries = nil
	}
}

// addLocked queues a message that was made in term.
func (o *outbox) addLocked(m *raftpb.Message, term uint64) {
	switch m.GetType() {
	case raftpb.MsgProp:
		o.forwarded++
		m.Term, m.Index, m.LogTerm = new(term), new(o.forwarded), new(o.run)
		m.Entries = copies(m.GetEntries())
	case raftpb.MsgHeartbeat:
		o.heartbeats.note(m)
	case raftpb.MsgApp:
		o.trimRepeatedLocked(m)
	case raftpb.MsgAppResp:
		if n := len(o.queue); n > 0 && supersedes(m, o.queue[n-1]) {
			o.queue = o.queue[:n-1]
		}
	}
	o.queue = append(o.queue, m)
}

// copies copies proposals that are forwarded, as raft copies those that it appends. A transport may hold a message for
// a lost leader until the next leader has committed the proposal, and its proposer reuses the data.
func copies(entries []*raftpb.Entry) []*raftpb.Entry {
	all := make([]*raftpb.Entry, len(entries))
	for i, e := range entries {
		all[i] = &raftpb.Entry{Type: e.Type, Term: e.Term, Index: e.Index, Data: bytes.Clone(e.Data)}
	}
	return all
}

// queueOutboundLocked queues a message to another member.
func (l *Log) queueOutboundLocked(m *raftpb.Message) {
	switch {
	case l.opts.Transport == nil:
	case m.GetType() == raftpb.MsgSnap:
		l.queueSnapshotLocked(m)
	case l.waits.silent > 0 && !l.anotherLeads(): // see Resign
	default:
		l.outbox.addLocked(m, l.term.Load())
	}
}

// sendOutbound gives queued messages to the transport.
func (l *Log) sendOutbound() {
	if l.opts.Transport == nil {
		return
	}
	l.outbox.order.Lock()
	defer l.outbox.order.Unlock()
	l.mu.Lock()
	messages := l.outbox.queue
	l.outbox.queue = nil
	l.mu.Unlock()
	if len(messages) > 0 {
		l.opts.Transport.Send(messages)
	}
}
