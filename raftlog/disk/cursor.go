// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"slices"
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
// The segments also hold entries that were replaced. So the cursor reads each record twice: it looks ahead for the
// content of the log, and then picks its entries (history.go).
type Cursor struct {
	// Closing is called before the cursor closes a segment that it has read. It may be nil.
	Closing func(path string)

	dir     string
	next    uint64
	at      readPoint // zero before the first call
	ahead   picker    // of the records from at on
	settled uint64    // the last entry of ahead that can't be replaced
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
	var err error
	for more := true; more && err == nil && c.next <= last; {
		if c.next > c.settled {
			err = c.lookAhead(last, term)
			continue
		}
		err = c.readRecords(&c.at, func(r record) bool {
			if e, ok := c.ahead.pick(r); ok && e.Index == c.next {
				c.next++
				more = fn(e)
			}
			return more && c.next <= min(last, c.settled)
		})
	}
	return c.explain(err)
}

func (c *Cursor) explain(err error) error {
	if errors.Is(err, ErrGone) || errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w %d", ErrGone, c.next)
	}
	return err
}

// lookAhead reads up to a state that commits the entry last, or as far as it can: that state is saved lazily. It
// returns an error unless the next entry is settled afterwards.
func (c *Cursor) lookAhead(last, term uint64) error {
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
	at := c.at
	seen := segmentScan{records: 2}
	err := c.readRecords(&at, func(r record) bool {
		if r.kind != recordCRC && r.kind != recordMetadata {
			seen.fault = seen.note(r)
		}
		return seen.fault == nil && seen.state.commit < last
	})
	if seen.fault != nil {
		err = at.corrupt(seen.fault.Error())
	}
	_, log := (&history{events: seen.events, commit: seen.state.commit}).places()
	settled := min(seen.state.commit, last-1)
	if log.term(last) == term {
		settled = last // err is the end of the log, or a write that is going on
	}
	if settled < c.next || log.term(c.next) == 0 {
		return cmp.Or(err, ErrGone)
	}
	c.ahead = picker{log: log}
	c.settled = settled
	return nil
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
