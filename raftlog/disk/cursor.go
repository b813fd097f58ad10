// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math"
	"os"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// ErrGone says that the WAL does not have an entry: its segment was removed, or a snapshot from another member stands
// for it.
var ErrGone = errors.New("the write-ahead log does not have the entry")

// Committed is an entry that a Cursor has read. Type is a raftpb.EntryType.
type Committed struct {
	Index, Term uint64
	Type        uint8
	Data        []byte
}

// Cursor reads committed entries from the segments, while the WAL is written. It takes no lock, and has no file open
// between two calls.
//
// The segments also hold entries that a later leader has replaced. An index and a term identify an entry and all
// before it. So the cursor looks ahead for the first entry of the committed term. The log at that point has the term
// of each earlier entry, and records of other terms are skipped.
type Cursor struct {
	// Closing is called before the cursor closes a segment that it has read. It may be nil.
	Closing func(path string)

	dir   string
	next  uint64
	at    readPoint // zero before the first call
	terms entryRuns // the last run has no end
}

// readPoint is the beginning of a record.
type readPoint struct {
	segment segment
	off     int64
	crc     uint32
}

// NewCursor returns a cursor before the entry next of the WAL in dir. It touches no file.
func NewCursor(dir string, next uint64) *Cursor { return &Cursor{dir: dir, next: next} }

// Read passes the next entries to fn, until fn returns false or has got the entry last. That entry must be committed
// and saved, and term must be its term. Data is valid during the call of fn. Errors: ErrGone, *CorruptError, and those
// of the file system.
func (c *Cursor) Read(last, term uint64, fn func(Committed) bool) error {
	if c.next > last {
		return nil
	}
	if err := c.prepare(term); err != nil {
		return c.explain(err)
	}
	gone := false
	err := c.readRecords(&c.at, func(r record) bool {
		if r.kind != recordEntry {
			return true
		}
		e := parseCommitted(r.data)
		if e.Index < c.next || e.Term != c.terms.term(e.Index) {
			return true
		}
		if e.Index > c.next {
			gone = true
			return false
		}
		c.next++
		return fn(e) && e.Index < last
	})
	if gone {
		err = ErrGone
	}
	return c.explain(err)
}

func (c *Cursor) explain(err error) error {
	if errors.Is(err, ErrGone) || errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w %d", ErrGone, c.next)
	}
	return err
}

// prepare finds the first segment, and the terms of the entries before those of term.
func (c *Cursor) prepare(term uint64) error {
	if c.at == (readPoint{}) {
		all, err := segments(c.dir)
		if err != nil {
			return err
		}
		for _, s := range all {
			if s.index <= c.next {
				c.at.segment = s
			}
		}
		if c.at == (readPoint{}) {
			return ErrGone
		}
	}
	if c.terms.term(math.MaxUint64) == term {
		return nil
	}
	ahead := c.at
	seen := segmentScan{records: 2}
	var fault error
	err := c.readRecords(&ahead, func(r record) bool {
		switch r.kind {
		case recordSnapshot:
			fault = seen.note(r)
		case recordEntry:
			e := parseCommitted(r.data)
			seen.noteEntry(entryHead{term: e.Term, index: e.Index})
			return e.Term != term
		}
		return fault == nil
	})
	if err := errors.Join(err, fault); err != nil {
		return err
	}
	_, c.terms = (&history{events: seen.events}).places()
	c.terms[len(c.terms)-1].last = math.MaxUint64
	return nil
}

// parseCommitted reads an encoded raftpb.Entry whose checksum is right.
func parseCommitted(b []byte) (e Committed) {
	eachField(b, func(num protowire.Number, v uint64, data []byte) bool {
		switch num {
		case 1:
			e.Type = uint8(v)
		case 2:
			e.Term = v
		case 3:
			e.Index = v
		case 4:
			e.Data = data
		}
		return true
	})
	return e
}

// readRecords passes the records from at on to fn until it returns false, and moves at behind them. The end of the log
// is ErrGone.
func (c *Cursor) readRecords(at *readPoint, fn func(record) bool) error {
	for {
		if more, err := c.readSegment(at, fn); err != nil || !more {
			return err
		}
		all, err := segments(c.dir)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(all, func(s segment) bool { return s.seq == at.segment.seq+1 })
		if i < 0 {
			return ErrGone
		}
		*at = readPoint{segment: all[i], crc: at.crc}
	}
}

// readSegment is readRecords within one segment. more says that the segment has ended.
func (c *Cursor) readSegment(at *readPoint, fn func(record) bool) (more bool, err error) {
	f, err := os.Open(at.segment.path)
	if err != nil {
		return false, err
	}
	defer func() { _ = f.Close() }() // it was only read
	if c.Closing != nil {
		defer c.Closing(f.Name())
	}
	info, err := f.Stat()
	if err != nil {
		return false, err
	}
	return at.read(f, info.Size(), fn)
}

// read is readSegment for the bytes of an open file up to end.
func (at *readPoint) read(f io.ReaderAt, end int64, fn func(record) bool) (more bool, err error) {
	in := bufio.NewReaderSize(io.NewSectionReader(f, at.off, max(end-at.off, 0)), 64<<10)
	var frame []byte
	for {
		header, err := in.Peek(frameHeaderBytes)
		if errors.Is(err, io.EOF) {
			return true, nil
		}
		if err != nil {
			return false, err
		}
		if isZero(header) { // the rest of the segment is preallocated space
			return true, nil
		}
		length, padding := frameExtent(binary.LittleEndian.Uint64(header))
		size := frameHeaderBytes + length + padding
		if size > end-at.off {
			return false, at.corrupt("record longer than the file")
		}
		frame = slices.Grow(frame[:0], int(size))[:size]
		if _, err := io.ReadFull(in, frame); err != nil {
			return false, err
		}
		r, _, err := frameAt(frame, 0)
		if err != nil {
			return false, at.corrupt(err.Error())
		}
		if at.off == 0 && at.crc == 0 {
			at.crc = r.crc // the first segment that is read
		}
		if crc32.Update(at.crc, castagnoli, r.data) != r.crc {
			return false, at.corrupt("checksum does not match")
		}
		at.off += size
		at.crc = r.crc
		if !fn(r) {
			return false, nil
		}
	}
}

func (at *readPoint) corrupt(reason string) error {
	return &CorruptError{Path: at.segment.path, Offset: at.off, Reason: reason}
}
