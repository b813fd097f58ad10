// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"cmp"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
)

// Span is the log in the segments that a Reader has scanned.
type Span struct {
	// First and Last are the indexes of the entries, which follow each other. First is higher if there is none.
	First, Last uint64
	// Commit is the last entry that is known to be committed.
	Commit uint64
	// Bytes is the size of the records.
	Bytes int64
	// Whole says that the entries are all that the cluster has ever stored: they begin with its first one, and no
	// restore has put data before them.
	Whole bool
	// Cut says that the files look as if they lacked their end: the newest segment is full, or it is shorter than its
	// preallocated space and ends within a record.
	Cut bool
	// Damage says why later records can't be read. These may have replaced the entries after Commit.
	Damage error

	parts  []spanPart
	held   history
	log    entryRuns
	endCRC uint32
}

// spanPart is the beginning of a segment that was found to be right.
type spanPart struct {
	openSegment
	size int64
}

// add appends a segment, or returns why it does not continue the span.
func (s *Span) add(file openSegment, found *segmentScan) error {
	if found.records < 2 { // a segment gets its name after these are synced
		return &CorruptError{Path: file.path, Offset: found.good, Reason: "the beginning of the segment is missing"}
	}
	if n := len(s.parts); n > 0 {
		previous := s.parts[n-1]
		if previous.seq+1 != file.seq {
			return fmt.Errorf("the segment after %s is missing", previous.path)
		}
		if s.endCRC != found.begin {
			return &CorruptError{Path: previous.path, Offset: previous.size, Reason: "the next segment does not continue this one"}
		}
	}
	s.parts = append(s.parts, spanPart{file, found.good})
	s.Bytes += found.good
	s.endCRC = found.end
	s.held.events = append(s.held.events, found.events...)
	s.held.commit = cmp.Or(found.state.commit, s.held.commit)
	return nil
}

// finish sets the indexes.
func (s *Span) finish(first segment) {
	var places []place
	places, s.log = s.held.places()
	s.First = max(first.index, 1)
	restored := false
	for _, p := range places {
		restored = restored || p.snapshot.GetTerm() == 1 // the first leader has term 2
		s.First = max(s.First, p.snapshot.GetIndex()+1)
	}
	s.Last = s.First - 1
	if n := len(s.log); n > 0 {
		s.First = s.log[0].first
		s.Last = s.log[n-1].last
	}
	s.Commit = min(s.held.commit, s.Last)
	s.Whole = s.First == 1 && !restored
}

// End returns the last entry that a restore may apply.
func (s *Span) End() uint64 {
	if s.Damage != nil {
		return s.Commit
	}
	return s.Last
}

// Term returns the term of an entry, or 0 if the span lacks it.
func (s *Span) Term(index uint64) uint64 { return s.log.term(index) }

// Entries passes the entries to fn in their order, until it returns false. Those that were replaced are left out. An
// entry's data are valid during the call of fn. Errors: *CorruptError if one is missing or a file has changed since the
// scan, and those of the file system.
func (s *Span) Entries(fn func(*raftpb.Entry) bool) error {
	entries := picker{log: s.log}
	next := s.First
	isLacking := false
	pass := func(r record) bool {
		e, ok := entries.pick(r)
		if !ok {
			return true
		}
		if isLacking = e.Index != next; isLacking {
			return false
		}
		next++
		return fn(&raftpb.Entry{Index: &e.Index, Term: &e.Term, Type: raftpb.EntryType(e.Type).Enum(), Data: e.Data})
	}
	var at readPoint
	for _, part := range s.parts {
		at = readPoint{segment: part.segment, crc: at.crc}
		switch more, err := at.read(part.file, part.size, pass); {
		case isLacking:
			return at.corrupt(fmt.Sprintf("entry %d is missing", next))
		case err != nil || !more:
			return err
		case at.off != part.size:
			return at.corrupt("the file has changed while it was read")
		}
	}
	return nil
}
