// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"errors"
	"os"
	"runtime"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// longWAL returns an open log of several segments, whose entries have 64 KiB each.
func longWAL(t *testing.T, dir string, entries uint64) *WAL {
	t.Helper()
	smallSegments(t, 4<<20)
	w, _ := mustOpen(t, dir, 0)
	data := make([]byte, 64<<10)
	for i := range entries {
		if err := w.Save(state(1, i), []*raftpb.Entry{entry(i+1, data)}); err != nil {
			t.Fatal(err)
		}
	}
	return w
}

func liveBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestEntriesStayInSegments(t *testing.T) {
	const entries, limit = 256, 4 << 20
	dir := t.TempDir()
	mustClose(t, longWAL(t, dir, entries))
	before := liveBytes()
	w, rec := mustOpen(t, dir, 0)
	defer mustClose(t, w)
	var grown int64
	next := uint64(1)
	err := rec.Each(0, func(e *raftpb.Entry) error {
		if e.GetIndex() != next {
			t.Fatalf("entry %d comes in the place of %d", e.GetIndex(), next)
		}
		if next++; next > entries {
			grown = liveBytes() - before
		}
		return nil
	})
	if err != nil || next <= entries || grown > limit {
		t.Errorf("reading up to entry %d keeps %d bytes in memory: %v", next-1, grown, err)
	}
}

// The entries are read after the scan, so a segment that has changed since then must not shorten the log silently.
func TestSegmentLostAfterOpen(t *testing.T) {
	dir := t.TempDir()
	w := longWAL(t, dir, 80)
	mustClose(t, w)
	rec, err := Read(w.opts.WALDir, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(newestSegment(t, dir).path); err != nil {
		t.Fatal(err)
	}
	if entries, err := rec.Entries(0); !errors.Is(err, ErrGone) {
		t.Errorf("%d entries are read: %v", len(entries), err)
	}
}
