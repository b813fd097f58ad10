// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
)

// The order of records shows which of them were synced. The appender syncs after each Save that has entries or
// changes the term or vote, and after each snapshot record. It does not sync a state that only changes the commit
// index. The records since the last sync therefore have one of these forms, in which each part may be missing:
//
//	states that only commit, entries, a state    or    states that only commit, a snapshot record
//
// If the records after a given record do not fit this form, that record was synced. The commit index of a state is no
// such proof: entries are saved together with a state that commits them if a majority had them before.

// unsynced checks whether a sequence of records can be newer than the last sync. Records are added in order.
type unsynced struct {
	last     uint64 // index of the last entry before them
	previous uint64 // type of the record right before the next one, 0 if that is not known
	entries  bool   // there is an entry
	complete bool   // whatever comes next was written after a sync
}

// add says whether the next record fits the sequence. highest is the highest index of an entry that must have been
// recorded before it, 0 if that is unknown.
func (u *unsynced) add(kind, highest uint64) bool {
	// An entry that is missing here was recorded, and the previous state came after it.
	if u.complete || u.previous == recordState && highest > u.last {
		return false
	}
	if kind == recordSnapshot && u.entries {
		return false
	}
	u.complete = kind == recordSnapshot || kind == recordState && u.entries
	u.entries = u.entries || kind == recordEntry
	u.previous = kind
	return true
}

// highestBefore returns the highest index of an entry that must have been recorded before r.
func highestBefore(r record) uint64 {
	switch r.kind {
	case recordEntry:
		if e, _, ok := parseEntry(r.data); ok {
			return e.index - 1
		}
	case recordState:
		if s, ok := parseState(r.data); ok {
			return s.commit
		}
	}
	return 0
}

// syncedAt says whether later records prove that the incomplete record at off was synced. last is the index of the
// entry before it.
func syncedAt(b []byte, off int64, last uint64) bool {
	u := unsynced{last: last}
	// If the first sector was written, it is intact and holds the record's type.
	if record := b[min(off+frameHeaderBytes, int64(len(b))):]; len(record) > 1 && record[0] != 0 {
		u.add(uint64(record[1]), 0)
	}
	// Records count only if they continue each other's checksums, at any offset.
	for off += frameHeaderBytes; off < int64(len(b)); {
		r, end, err := frameAt(b, off)
		next, nextEnd, ok := recordAfter(b, end, r)
		if err != nil || !ok {
			off += frameHeaderBytes
			continue
		}
		// The next record confirms the type of r, but not its content.
		if u.previous = 0; !u.add(r.kind, 0) {
			return true
		}
		for ok {
			if !u.add(next.kind, highestBefore(next)) {
				return true
			}
			off = nextEnd
			next, nextEnd, ok = recordAfter(b, off, next)
		}
	}
	return false
}

// recordAfter returns the record at off if it continues the checksum of r.
func recordAfter(b []byte, off int64, r record) (next record, end int64, ok bool) {
	if off == 0 {
		return next, 0, false
	}
	next, end, err := frameAt(b, off)
	return next, end, err == nil && end != 0 && crc32.Update(r.crc, castagnoli, next.data) == next.crc
}

// errEvicted says that records which a scan has just read are no longer in the segment.
var errEvicted = errors.New("the last records keep changing. Check the disk, and then restart the member")

// scanDurably scans a log, cuts off a torn end, and makes sure that the disk has the records that the scan has found.
// tail is the last segment.
//
// After a failed sync, the kernel still shows records that are not on the disk, and may evict them at any time. If the
// kernel does so after the scan, the next entries would follow a hole. A second scan then finds the true end, because
// the kernel and the disk agree once the records have been written again.
func (w *WAL) scanDurably(tail *os.File, scanLog func() (*scanned, error)) (s *scanned, err error) {
	for range 2 {
		s, err = scanLog()
		if err == nil && s.tear != nil {
			err = w.cutTail(tail, s.tear)
		}
		if err == nil {
			err = w.writeAgain(tail, s.end.off)
		}
		if !errors.Is(err, errEvicted) {
			break
		}
	}
	return s, err
}

// writeAgain rewrites and syncs the records that may be newer than the last sync of the last segment, which ends at
// end. If a sync has failed, no later sync would write them.
func (w *WAL) writeAgain(f *os.File, end int64) error {
	if w.opts.UnsafeNoFsync {
		return nil
	}
	b, unmap, err := mapFile(f.Name())
	if err != nil {
		return err
	}
	from := newerThanSync(b[:end])
	if err := unmap(); err != nil {
		return err
	}
	records := make([]byte, end-from.off)
	_, err = io.ReadFull(io.NewSectionReader(f, from.off, end-from.off), records)
	if err == nil {
		_, err = f.WriteAt(records, from.off)
	}
	if err = errors.Join(err, f.Sync()); err == nil {
		err = checkRecords(f, from, end)
	}
	if err != nil {
		return fmt.Errorf("write the end of the write-ahead log again: %w", err)
	}
	return nil
}

// checkRecords returns errEvicted unless whole records lead from a point to end.
func checkRecords(f *os.File, at readPoint, end int64) error {
	_, err := at.read(f, end, func(record) bool { return true })
	if _, isCorrupt := errors.AsType[*CorruptError](err); isCorrupt || err == nil && at.off < end {
		return errEvicted
	}
	return err
}

// newerThanSync returns the point in the segment b after which records may be newer than its last sync.
func newerThanSync(b []byte) (from readPoint) {
	var u unsynced
	var at, before readPoint
	for {
		r, end, err := frameAt(b, at.off)
		next := readPoint{off: end, crc: r.crc}
		switch {
		case err != nil || end == 0:
			return from
		case r.kind == recordCRC || r.kind == recordMetadata:
			from = next // synced before the segment got its name
		case !u.add(r.kind, 0):
			from = at
			if u.previous == recordState { // which may only commit
				from = before
			}
			u = unsynced{}
			u.add(r.kind, 0)
		}
		before, at = at, next
	}
}
