// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"cmp"
	"fmt"
	"path/filepath"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// Recovered is the content of a log when it was opened. Its entries stay in the segments, because they may not fit into
// memory. So a caller must read them before the log is purged or replaced.
type Recovered struct {
	Identity Identity
	// Snapshot is the position before the first entry. Index is 0 if the entries start at the beginning. ConfState is
	// the configuration in force at Index.
	Snapshot *raftpb.SnapshotMetadata
	// HardState is the last saved state, empty if no state was saved. Entries beyond its commit may still be replaced.
	HardState *raftpb.HardState
	// Appended are entries in memory that follow those in the segments.
	Appended []*raftpb.Entry

	first segment // the oldest one that was scanned
	log   entryRuns
}

// recovered returns the log from the place that a scan has found.
func (s *scanned) recovered() (*Recovered, error) {
	id, err := identityIn(s.segments[len(s.segments)-1].path)
	if err != nil {
		return nil, err
	}
	next := s.start.GetIndex() + 1
	for _, run := range s.log {
		if run.first > next {
			return nil, fmt.Errorf("entry %d is missing", next)
		}
		next = max(next, run.last+1)
	}
	state := s.state
	// A torn write may have lost the state that followed the newest entries. This member cannot have voted in their
	// term, because it saves a vote before it sends it. If the log continued in the older term, it would look damaged.
	if term := s.log.term(next - 1); term > state.term {
		state = stateHead{term: term, commit: state.commit}
	}
	return &Recovered{
		Identity: id,
		Snapshot: &raftpb.SnapshotMetadata{
			Index: new(s.start.GetIndex()), Term: new(s.start.GetTerm()), ConfState: s.start.GetConfState(),
		},
		HardState: &raftpb.HardState{Term: new(state.term), Vote: new(state.vote), Commit: new(state.commit)},
		first:     s.segments[0],
		log:       s.log,
	}, nil
}

// Last returns the index and the term of the log's last entry, committed or not.
func (r *Recovered) Last() (index, term uint64) {
	if n := len(r.Appended); n > 0 {
		return r.Appended[n-1].GetIndex(), r.Appended[n-1].GetTerm()
	}
	if last := r.log.last(); last > r.Snapshot.GetIndex() {
		return last, r.log.term(last)
	}
	return r.Snapshot.GetIndex(), r.Snapshot.GetTerm()
}

// Each passes the entries after both an index and Snapshot to fn, in their order, and leaves out those that were
// replaced. fn may keep them. Errors: fn's, *CorruptError, ErrGone, and those of the file system.
func (r *Recovered) Each(after uint64, fn func(*raftpb.Entry) error) error {
	after = max(after, r.Snapshot.GetIndex())
	if err := r.eachInSegments(after, fn); err != nil {
		return err
	}
	for _, e := range r.Appended {
		if e.GetIndex() <= after {
			continue
		}
		if err := fn(e); err != nil {
			return err
		}
	}
	return nil
}

func (r *Recovered) eachInSegments(after uint64, fn func(*raftpb.Entry) error) (err error) {
	last := r.log.last()
	if last <= after {
		return nil
	}
	entries := picker{log: r.log}
	cursor := Cursor{dir: filepath.Dir(r.first.path)}
	readErr := cursor.readRecords(&readPoint{segment: r.first}, func(record record) bool {
		picked, ok := entries.pick(record)
		if !ok || picked.Index <= after {
			return true
		}
		e := new(raftpb.Entry)
		if err = proto.Unmarshal(record.data, e); err == nil {
			err = fn(e)
		}
		return err == nil && picked.Index < last
	})
	return cmp.Or(err, readErr)
}

// Entries reads the entries after an index into memory. A server calls Each instead. Errors are Each's.
func (r *Recovered) Entries(after uint64) (entries []*raftpb.Entry, err error) {
	err = r.Each(after, func(e *raftpb.Entry) error {
		entries = append(entries, e)
		return nil
	})
	return entries, err
}
