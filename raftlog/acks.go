// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// raft answers each MsgApp. Many of these answers tell the leader nothing new, and each costs both members system calls
// and wake-ups. They are left out, as the network might lose them.

// acknowledgement says that this member's log matches the leader's up to an index.
type acknowledgement struct{ leader, term, index uint64 }

// acknowledgementOf returns false for all messages but a MsgAppResp that accepts.
func acknowledgementOf(m *raftpb.Message) (acknowledgement, bool) {
	return acknowledgement{m.GetTo(), m.GetTerm(), m.GetIndex()}, m.GetType() == raftpb.MsgAppResp && !m.GetReject()
}

// withoutRepeats returns the responses of an append message, and notes its last acknowledgement. If the message only
// moves the commit index, the acknowledgement that was noted before is not repeated.
//
// That one may be lost. The leader then asks again after the next heartbeat, by a MsgApp that moves nothing, and gets
// an answer.
func (last *acknowledgement) withoutRepeats(m *raftpb.Message) []*raftpb.Message {
	onlyCommits := m.Commit != nil && len(m.GetEntries()) == 0 && m.Snapshot == nil
	return slices.DeleteFunc(m.GetResponses(), func(r *raftpb.Message) bool {
		ack, ok := acknowledgementOf(r)
		if !ok {
			return false
		}
		repeats := ack == *last
		*last = ack
		return repeats && onlyCommits
	})
}

// supersedes says whether a message acknowledges all that an earlier one does.
func supersedes(later, earlier *raftpb.Message) bool {
	a, aOK := acknowledgementOf(later)
	b, bOK := acknowledgementOf(earlier)
	return aOK && bOK && a.leader == b.leader && a.term == b.term && a.index >= b.index
}
