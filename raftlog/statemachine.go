// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"context"
	"fmt"
	"io"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// Entry is a committed proposal. Data is never empty, never changes, and may be kept.
type Entry struct {
	Index, Term uint64
	Data        []byte
}

// Result is the result of applying a proposal.
type Result struct {
	// ID is the proposal's id, which the state machine finds in the entry; 0 if the entry has no id.
	ID uint64
	// Value is handed to the proposer if it is on this member and still waits.
	Value any
}

// ConfChange is a committed change of membership, in either of raft's two forms.
type ConfChange struct {
	Index, Term uint64
	// ID is the proposal's id, 0 if the change has no id.
	ID uint64
	// Changes are the single changes: exactly one in etcd's form, and an empty list when a joint configuration is left.
	Changes []*raftpb.ConfChangeSingle
	// Context is the proposer's payload: in etcd's form the member as JSON.
	Context []byte
	// Joint says that the change enters or leaves a joint configuration. Even a change of a single member may do so.
	Joint bool

	raft raftpb.ConfChangeI
}

// StateSnapshot is the whole content of a state machine as of one applied entry.
type StateSnapshot struct {
	// Snapshot has the index, term and configuration of the content in Body. Its data is the payload of an etcd .snap
	// file, the membership.
	Snapshot *raftpb.Snapshot
	// Size is the length of Body in bytes.
	Size int64
	// Body is the content, in a form from which the machine can be restored. The holder of Body must close it.
	// It may be closed again, and beside Read.
	Body io.ReadCloser
	// Portable says that Body has a form that any member accepts, including an etcd.
	Portable bool
}

// StateMachine applies committed entries. All methods but Persist and OpenSnapshot are called by one goroutine at a
// time, in the order of the log. Every index is applied once, by exactly one of Apply, ApplyEmpty and ApplyConfChange.
// The methods must not call back into the Log.
type StateMachine interface {
	// Applied returns the index of the last entry that the machine holds, and the configuration at that index. It
	// returns 0 and nil for an empty machine. Open calls it once.
	Applied() (index uint64, conf *raftpb.ConfState)
	// Apply applies entries in order and returns their results, in any order. The log delivers the results to the
	// proposers when Apply returns. awaited says whether a proposer on this member waits for the result of an id. The
	// Value of another result may be incomplete. An error stops the log.
	Apply(entries []Entry, awaited func(id uint64) bool) ([]Result, error)
	// ApplyEmpty moves the applied index over an entry without effect. An error stops the log.
	ApplyEmpty(index, term uint64) error
	// CheckConfChange returns an error if a change does not fit the membership at this point of the log. It must decide
	// from applied state alone. A refused change is applied as an entry without effect, and its proposer gets the
	// error.
	CheckConfChange(change ConfChange) error
	// ApplyConfChange applies a change that passed the check. conf is the configuration from here on. The machine must
	// store conf with the applied index and return it from Applied after a restart. An error stops the log.
	ApplyConfChange(change ConfChange, conf *raftpb.ConfState) error
	// Persist makes all entries applied before the call durable and returns the index of the last durable entry. It may
	// run beside the other methods and must not block them. ctx also ends if a snapshot from another member waits.
	Persist(ctx context.Context) (index uint64, err error)
	// SnapshotData returns the payload of an etcd .snap file for the current membership.
	SnapshotData() ([]byte, error)
	// OpenSnapshot returns the content for the member to. The content must include the entry atLeast, which is applied
	// already. OpenSnapshot may run beside the other methods and itself, and must not block them. After an error it is
	// called again.
	OpenSnapshot(ctx context.Context, to, atLeast uint64) (*StateSnapshot, error)
	// Restore replaces the content by the snapshot s. The content of s was received before Step was called; the machine
	// knows its place. Afterwards Applied would return s's index and configuration. An error stops the log. The next
	// start must then finish the restore before Open, see disk.NewestSnapshot.
	Restore(ctx context.Context, s *raftpb.Snapshot) error
}

// decodeConfChange reads the conf change of entry e.
func decodeConfChange(e *raftpb.Entry) (ConfChange, error) {
	change := ConfChange{Index: e.GetIndex(), Term: e.GetTerm()}
	switch e.GetType() {
	case raftpb.EntryConfChange:
		cc := new(raftpb.ConfChange)
		if err := proto.Unmarshal(e.GetData(), cc); err != nil {
			return change, fmt.Errorf("entry %d is not a conf change: %w", e.GetIndex(), err)
		}
		v2 := cc.AsV2()
		change.ID, change.Changes, change.Context, change.raft = cc.GetId(), v2.GetChanges(), cc.GetContext(), cc
	case raftpb.EntryConfChangeV2:
		cc := new(raftpb.ConfChangeV2)
		if err := proto.Unmarshal(e.GetData(), cc); err != nil {
			return change, fmt.Errorf("entry %d is not a conf change: %w", e.GetIndex(), err)
		}
		change.Changes, change.Context, change.raft = cc.GetChanges(), cc.GetContext(), cc
		_, enters := cc.EnterJoint()
		change.Joint = enters || cc.LeaveJoint()
	default:
		return change, fmt.Errorf("entry %d has type %v, not a conf change's", e.GetIndex(), e.GetType())
	}
	return change, nil
}
