// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// segmentsOf writes a log with a full segment for each index, which holds that one entry. An empty segment follows.
func segmentsOf(t *testing.T, indexes ...uint64) (dir string, all []segment) {
	t.Helper()
	smallSegments(t, 4<<10)
	w := newWAL(t.TempDir())
	w.opts.MaxWALs = 0
	mustOpenWAL(t, w, 0)
	for _, index := range indexes {
		saves(stateAt(1, index), []*raftpb.Entry{entry(index, make([]byte, 2<<20))})(t, w) // more than the write buffer
	}
	mustClose(t, w)
	all, err := segments(w.opts.WALDir)
	if err != nil || len(all) != len(indexes)+1 {
		t.Fatalf("the segments are %v: %v", all, err)
	}
	return w.opts.WALDir, all
}

func mustScan(t *testing.T, dir string, from uint64) *Span {
	t.Helper()
	r := mustOpenReader(t, dir)
	t.Cleanup(func() { _ = r.Close() })
	span, err := r.Scan(t.Context(), from, math.MaxUint64)
	if err != nil {
		t.Fatal(err)
	}
	return span
}

// rewrite changes the bytes of a segment, without the unused space at its end.
func rewrite(t *testing.T, s segment, change func(used []byte) []byte) {
	t.Helper()
	content, err := os.ReadFile(s.path)
	if err != nil {
		t.Fatal(err)
	}
	write(t, s.path, change(content[:scanSegment(content).good]))
}

// withoutLastRecord overwrites the last record with zeros, so that the segment seems to end before it.
func withoutLastRecord(used []byte) []byte {
	for off := int64(0); ; {
		_, end, _ := frameAt(used, off)
		if end == int64(len(used)) {
			clear(used[off:])
			return used
		}
		off = end
	}
}

func wantCorrupt(t *testing.T, what string, err error) {
	t.Helper()
	if !errors.As(err, new(*CorruptError)) {
		t.Errorf("%s: got %v, want a CorruptError", what, err)
	}
}

// All records that are left have their checksums, and no entry is missing.
func TestReaderChecksTheEndOfEachSegment(t *testing.T) {
	for name, change := range map[string]func([]byte) []byte{
		"a lost record":         withoutLastRecord,
		"an incomplete length":  func(used []byte) []byte { return append(used, 0, 0, 0) },
		"content after the end": func(used []byte) []byte { return append(used, 0, 0, 0, 0, 0, 0, 0, 0, 1) },
	} {
		dir, all := segmentsOf(t, 1, 2)
		rewrite(t, all[0], change)
		wantCorrupt(t, name, mustScan(t, dir, 0).Damage)
	}
}

// If the scan begins at the emptied segment, no earlier segment shows the loss.
func TestReaderNoticesAnEmptiedSegment(t *testing.T) {
	dir, all := segmentsOf(t, 1)
	write(t, all[1].path, nil)
	wantCorrupt(t, "the scan", mustScan(t, dir, all[1].index).Damage)
}

func TestEntriesStopAtAGapBetweenSegments(t *testing.T) {
	dir, _ := segmentsOf(t, 1, 3)
	var got []uint64
	wantCorrupt(t, "the entries", mustScan(t, dir, 0).Entries(func(e *raftpb.Entry) bool {
		got = append(got, e.GetIndex())
		return true
	}))
	if !slices.Equal(got, []uint64{1}) {
		t.Errorf("the entries %v were passed on", got)
	}
}

func TestEntriesNoticeAChangeAfterTheScan(t *testing.T) {
	dir, all := segmentsOf(t, 1)
	span := mustScan(t, dir, 0)
	rewrite(t, all[1], withoutLastRecord)
	wantCorrupt(t, "the entries", span.Entries(func(*raftpb.Entry) bool { return true }))
}

// A scan loads a whole segment into memory.
func TestReaderRejectsFilesThatAreNoSegments(t *testing.T) {
	for name, change := range map[string]func(path string) error{
		"a directory": func(path string) error { return errors.Join(os.Remove(path), os.Mkdir(path, 0o700)) },
		"a huge file": func(path string) error { return os.Truncate(path, maxSegmentBytes+1) },
	} {
		dir, all := segmentsOf(t, 1)
		if err := change(all[0].path); err != nil {
			t.Fatal(err)
		}
		_, err := OpenReader(dir)
		wantCorrupt(t, name, err)
	}
}

// These segments have valid checksums, but no member writes such records.
func TestReaderRejectsImpossibleRecords(t *testing.T) {
	record := func(kind byte, m proto.Message) []byte {
		data, err := proto.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		return protowire.AppendBytes([]byte{kind}, data)
	}
	dirWith := func(records ...[]byte) string {
		dir := t.TempDir()
		write(t, filepath.Join(dir, FirstSegment), framed(slices.Concat(records...)))
		return dir
	}
	checksum := record(recordCRC, nil)
	identity := record(recordMetadata, &etcdserverpb.Metadata{NodeID: new(uint64(1))})
	entryAt := func(index, term uint64) []byte { return record(recordEntry, entriesOf(term, index, index)[0]) }
	if span := mustScan(t, dirWith(checksum, identity, entryAt(1, 1), record(recordState, stateAt(1, 1))), 0); span.Damage != nil || span.Commit != 1 {
		t.Fatalf("a valid segment is read as %+v", span)
	}

	_, err := OpenReader(dirWith(record(recordState, nil), identity))
	wantCorrupt(t, "no checksum at the beginning", err)
	_, err = OpenReader(dirWith(checksum, record(recordMetadata, &etcdserverpb.Metadata{ClusterID: new(uint64(1))})))
	wantCorrupt(t, "no member", err)
	wantCorrupt(t, "a gap", mustScan(t, dirWith(checksum, identity, entryAt(1, 1), entryAt(3, 1)), 0).Damage)
	wantCorrupt(t, "a term to come", mustScan(t, dirWith(checksum, identity, entryAt(1, 2), record(recordState, stateAt(1, 1))), 0).Damage)
}
