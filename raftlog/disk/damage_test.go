// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/test/testcases"
)

func TestMain(m *testing.M) {
	testcases.SmallSegments()
	goleak.VerifyTestMain(m)
}

var testIdentity = Identity{MemberID: 0xa1, ClusterID: 0xc1}

// smallSegments sets the size of segments. All logs of the test process share this setting.
func smallSegments(t *testing.T, bytes int64) {
	old := wal.SegmentSizeBytes
	wal.SegmentSizeBytes = bytes
	t.Cleanup(func() { wal.SegmentSizeBytes = old })
}

func newWAL(dir string) *WAL {
	return New(Options{WALDir: filepath.Join(dir, "wal"), SnapDir: filepath.Join(dir, "snap"), MaxWALs: 2, MaxSnapshots: 2, UnsafeNoFsync: true})
}

// mustOpen opens the log in dir, and creates it if it does not exist.
func mustOpen(t testing.TB, dir string, applied uint64) (*WAL, *Recovered) {
	t.Helper()
	w := newWAL(dir)
	return w, mustOpenWAL(t, w, applied)
}

func mustOpenWAL(t testing.TB, w *WAL, applied uint64) *Recovered {
	t.Helper()
	_, found, err := w.Identity()
	if err == nil && !found {
		err = w.Create(testIdentity, nil)
	}
	if err != nil {
		t.Fatalf("create: %v", err)
	}
	rec, err := w.Open(testIdentity, applied)
	if err != nil {
		t.Fatalf("open: %v", err)
	}
	return rec
}

func entriesIn(t testing.TB, rec *Recovered) []*raftpb.Entry {
	t.Helper()
	entries, err := rec.Entries(0)
	if err != nil {
		t.Fatalf("read the entries: %v", err)
	}
	return entries
}

func mustClose(t *testing.T, w *WAL) {
	t.Helper()
	if err := w.Close(); err != nil {
		t.Fatalf("close: %v", err)
	}
}

func state(term, commit uint64) *raftpb.HardState {
	return &raftpb.HardState{Term: new(term), Vote: new(testIdentity.MemberID), Commit: new(commit)}
}

func entry(index uint64, data []byte) *raftpb.Entry {
	return &raftpb.Entry{Term: new(uint64(1)), Index: new(index), Data: data}
}

// randomData returns data that makes torn writes hard to recognize: long, short, or zeros.
func randomData(rng *rand.Rand) []byte {
	b := make([]byte, []int{1, 30, 200, 700, 3000}[rng.IntN(5)])
	if rng.IntN(4) > 0 {
		for i := range b {
			b[i] = byte(rng.Uint32())
		}
	}
	return b
}

// fill saves batches of entries as a leader does: each batch comes with the state that commits the previous one.
func fill(t *testing.T, w *WAL, rng *rand.Rand, from uint64, batches int) []*raftpb.Entry {
	t.Helper()
	var all []*raftpb.Entry
	next := from
	for range batches {
		batch := batchOf(rng, next)
		next += uint64(len(batch))
		if err := w.Save(state(1, batch[0].GetIndex()-1), batch); err != nil {
			t.Fatalf("save: %v", err)
		}
		all = append(all, batch...)
	}
	return all
}

// batchOf returns a few entries from an index on.
func batchOf(rng *rand.Rand, from uint64) (batch []*raftpb.Entry) {
	for range 1 + rng.IntN(3) {
		batch = append(batch, entry(from+uint64(len(batch)), randomData(rng)))
	}
	return batch
}

func newestSegment(t *testing.T, dir string) segment {
	t.Helper()
	all, err := segments(filepath.Join(dir, "wal"))
	if err != nil {
		t.Fatal(err)
	}
	return all[len(all)-1]
}

// lastSegment returns the newest segment and the length of its used part.
func lastSegment(t *testing.T, dir string) (path string, content []byte, used int64) {
	t.Helper()
	path = newestSegment(t, dir).path
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	s := scanSegment(content)
	if s.fault != nil {
		t.Fatalf("scan %s: %v", path, s.fault)
	}
	return path, content, s.good
}

// begins returns an error if got does not begin with want.
func begins(got, want []*raftpb.Entry) error {
	for i, e := range want {
		if i >= len(got) {
			return fmt.Errorf("%d entries of %d", len(got), len(want))
		}
		if !proto.Equal(got[i], e) {
			return fmt.Errorf("entry %d differs", e.GetIndex())
		}
	}
	return nil
}

func write(t *testing.T, path string, content []byte) {
	t.Helper()
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
}

// After a flipped bit, the log is either refused with the record's offset, or opened without a loss.
func TestFlippedBit(t *testing.T) {
	smallSegments(t, 64<<10)
	for seed := range testcases.Count(uint64(2)) {
		rng := rand.New(rand.NewPCG(2, seed))
		dir := t.TempDir()
		w, _ := mustOpen(t, dir, 0)
		want := fill(t, w, rng, 1, 8)
		mustClose(t, w)
		path, content, used := lastSegment(t, dir)
		refused := 0
		for at := int64(0); at < used+40; at += 1 + rng.Int64N(3) {
			damaged := bytes.Clone(content)
			damaged[at] ^= 1 << rng.IntN(8)
			write(t, path, damaged)
			w := newWAL(dir)
			rec, err := w.Open(testIdentity, 0)
			var corrupt *CorruptError
			switch {
			case errors.As(err, &corrupt):
				refused++
				if corrupt.Path != path || corrupt.Offset > at+16 || corrupt.Offset < at-4000 {
					t.Fatalf("seed %d: bit at %d flipped: %v", seed, at, err)
				}
				if now, err := os.ReadFile(path); err != nil || !bytes.Equal(now, damaged) {
					t.Fatalf("seed %d: bit at %d flipped: the file was changed, %v", seed, at, err)
				}
			case err != nil:
				t.Fatalf("seed %d: bit at %d flipped: %v", seed, at, err)
			default:
				if err := begins(entriesIn(t, rec), want); err != nil {
					t.Fatalf("seed %d: bit at %d flipped: lost: %v", seed, at, err)
				}
				mustClose(t, w)
			}
		}
		if refused < int(used)/6 {
			t.Errorf("seed %d: only %d flips in %d bytes were refused", seed, refused, used)
		}
	}
}

// Why this package scans the log itself: if a bit of a record's length flips, etcd's wal package counts the rest of the
// log as a torn write, and its Repair deletes entries that were synced and acknowledged.
func TestRepairOfEtcdLosesEntries(t *testing.T) {
	dir := t.TempDir()
	w, _ := mustOpen(t, dir, 0)
	fill(t, w, rand.New(rand.NewPCG(1, 1)), 1, 8)
	mustClose(t, w)
	path, content, _ := lastSegment(t, dir)
	var first int64 // offset of the first entry's record
	for range 3 {   // a segment begins with a checksum, the metadata and a snapshot record
		_, end, err := frameAt(content, first)
		if err != nil {
			t.Fatal(err)
		}
		first = end
	}
	content[first+3] ^= 1 << 6
	write(t, path, content)

	var corrupt *CorruptError
	if _, err := newWAL(dir).Open(testIdentity, 0); !errors.As(err, &corrupt) || corrupt.Offset != first {
		t.Errorf("opened with a wrong length at %d: %v", first, err)
	}
	readByEtcd := func() (entries []*raftpb.Entry, err error) {
		etcds, err := wal.Open(zap.NewNop(), filepath.Dir(path), &walpb.Snapshot{})
		if err != nil {
			t.Fatal(err)
		}
		_, _, entries, err = etcds.ReadAll()
		return entries, errors.Join(err, etcds.Close())
	}
	if _, err := readByEtcd(); !errors.Is(err, io.ErrUnexpectedEOF) || !wal.Repair(zap.NewNop(), filepath.Dir(path)) {
		t.Errorf("etcd does not repair the log: %v", err)
	}
	if entries, err := readByEtcd(); err != nil || len(entries) != 0 {
		t.Errorf("etcd's repair left %d entries, %v: is the scan of this package still needed?", len(entries), err)
	}
}

// Checksums do not cover a record's type. A damaged type of the last state must nevertheless be detected, because the
// term and the vote must not be lost.
func TestFlippedTypeOfLastState(t *testing.T) {
	smallSegments(t, 64<<10)
	for term := uint64(1); term <= 4; term++ {
		dir := t.TempDir()
		w, _ := mustOpen(t, dir, 0)
		for _, s := range []*raftpb.HardState{state(term, 0), {Term: new(term), Vote: new(uint64(2)), Commit: new(uint64(2))}} {
			e := &raftpb.Entry{Term: new(term), Index: new(uint64(1)), Data: []byte("data")}
			if err := w.Save(s, []*raftpb.Entry{e}); err != nil {
				t.Fatal(err)
			}
		}
		mustClose(t, w)
		path, content, _ := lastSegment(t, dir)
		var last int64
		for off := int64(0); ; {
			r, next, err := frameAt(content, off)
			if err != nil || next == 0 {
				break
			}
			if r.kind == recordState {
				last = off
			}
			off = next
		}
		at := last + frameHeaderBytes + 1 // the value of the record's first field
		if content[at] != recordState {
			t.Fatalf("no state's type at %d but %d", at, content[at])
		}
		for bit := byte(1); bit < 128; bit <<= 1 {
			damaged := bytes.Clone(content)
			damaged[at] ^= bit
			write(t, path, damaged)
			var corrupt *CorruptError
			if _, err := newWAL(dir).Open(testIdentity, 0); !errors.As(err, &corrupt) || corrupt.Offset != last {
				t.Errorf("term %d: type %d is taken: %v", term, damaged[at], err)
			}
		}
	}
}

// After a crash during a write, any of its sectors may be missing. The log opens with everything that was saved before.
func TestTornWrite(t *testing.T) {
	for name, c := range map[string]struct {
		commits bool // the state commits the entries that it is saved with
		first   bool // the write is the first of a segment
	}{
		"a leader's":               {},
		"a slow follower's":        {commits: true},
		"a leader's first":         {first: true},
		"a slow follower's, first": {commits: true, first: true},
	} {
		t.Run(name, func(t *testing.T) {
			smallSegments(t, 64<<10)
			if c.first {
				smallSegments(t, 24<<10)
			}
			for seed := range uint64(25) {
				tearLastWrite(t, rand.New(rand.NewPCG(3, seed)), c.commits, c.first)
			}
		})
	}
}

func tearLastWrite(t *testing.T, rng *rand.Rand, commits, first bool) {
	dir := t.TempDir()
	w, _ := mustOpen(t, dir, 0)
	want := fill(t, w, rng, 1, 1+rng.IntN(5))
	for next := uint64(len(want)) + 1; first && newestSegment(t, dir).index != next; next = uint64(len(want)) + 1 {
		want = append(want, fill(t, w, rng, next, 1)...)
	}
	_, before, saved := lastSegment(t, dir)
	batch := batchOf(rng, uint64(len(want))+1)
	batch = append(batch, batchOf(rng, uint64(len(want)+len(batch))+1)...)
	commit := uint64(len(want))
	if commits {
		commit += uint64(len(batch))
	}
	saves(state(1, commit), batch)(t, w) // not acknowledged
	mustClose(t, w)
	path, content, used := lastSegment(t, dir)

	torn := bytes.Clone(content)
	for at := saved - saved%sectorBytes; at < used; at += sectorBytes {
		if rng.IntN(2) == 0 {
			copy(torn[at:min(at+sectorBytes, int64(len(torn)))], before[at:])
		}
	}
	if rng.IntN(3) == 0 { // the file has its old length
		torn = torn[:saved+rng.Int64N(used-saved)]
	}
	write(t, path, torn)
	w, rec := mustOpen(t, dir, 0)
	if err := begins(entriesIn(t, rec), want); err != nil {
		t.Fatal(err)
	}
	// The log continues over the torn end, and the new records can be read.
	n := uint64(len(entriesIn(t, rec)))
	more := fill(t, w, rng, n+1, 2)
	mustClose(t, w)
	w, rec = mustOpen(t, dir, 0)
	if err := begins(entriesIn(t, rec)[n:], more); err != nil {
		t.Fatalf("after going on: %v", err)
	}
	mustClose(t, w)
}

// All segments but the last were synced, so every fault in them is damage. Segments that are not needed are not read.
func TestDamagedEarlierSegment(t *testing.T) {
	smallSegments(t, 4000)
	dir := t.TempDir()
	rng := rand.New(rand.NewPCG(4, 0))
	w, _ := mustOpen(t, dir, 0)
	want := fill(t, w, rng, 1, 40)
	mustClose(t, w)
	all, err := segments(filepath.Join(dir, "wal"))
	if err != nil || len(all) < 5 {
		t.Fatalf("%d segments, %v", len(all), err)
	}
	path := all[2].path
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	_, firstRecord, err := frameAt(content, 0)
	if err != nil {
		t.Fatal(err)
	}
	for name, damage := range map[string]func([]byte) []byte{
		"flipped":   func(b []byte) []byte { b[len(b)/2] ^= 4; return b },
		"torn":      func(b []byte) []byte { clear(b[len(b)-len(b)%512-1024:]); return b },
		"truncated": func(b []byte) []byte { return b[:len(b)-700] },
		"emptied":   func(b []byte) []byte { return b[:0] },
		"one left":  func(b []byte) []byte { return b[:firstRecord] },
	} {
		write(t, path, damage(bytes.Clone(content)))
		var corrupt *CorruptError
		if _, err := newWAL(dir).Open(testIdentity, 0); !errors.As(err, &corrupt) || corrupt.Path != path {
			t.Errorf("%s: %v", name, err)
		}
	}
	write(t, path, content)
	w, rec := mustOpen(t, dir, 0)
	if err := begins(entriesIn(t, rec), want); err != nil {
		t.Error(err)
	}
	last := want[len(want)-1].GetIndex()
	mark := &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
		Index: new(last), Term: new(uint64(1)), ConfState: &raftpb.ConfState{Voters: []uint64{testIdentity.MemberID}},
	}}
	w.opts.MaxWALs = 0
	if err := w.SaveSnapshot(mark); err != nil {
		t.Fatal(err)
	}
	mustClose(t, w)
	write(t, path, content[:len(content)/2])
	w, rec = mustOpen(t, dir, last)
	if rec.Snapshot.GetIndex() != last || len(entriesIn(t, rec)) != 0 || rec.Snapshot.GetConfState().GetVoters()[0] != testIdentity.MemberID {
		t.Errorf("opened at %v with %d entries, want %d and none", rec.Snapshot, len(entriesIn(t, rec)), last)
	}
	mustClose(t, w)
}

func TestMissingSegment(t *testing.T) {
	smallSegments(t, 4000)
	dir := t.TempDir()
	w, _ := mustOpen(t, dir, 0)
	fill(t, w, rand.New(rand.NewPCG(5, 0)), 1, 40)
	mustClose(t, w)
	all, err := segments(filepath.Join(dir, "wal"))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(all[2].path); err != nil {
		t.Fatal(err)
	}
	var gap *GapError
	if _, err := newWAL(dir).Open(testIdentity, 0); !errors.As(err, &gap) || gap.First != all[3].index {
		t.Errorf("a log with a segment missing: %v, want a gap before %d", err, all[3].index)
	}
}

// TestNoLinksAreFollowed has links to a foreign file where the log writes a snapshot and keeps a torn segment.
func TestNoLinksAreFollowed(t *testing.T) {
	dir := t.TempDir()
	foreign := filepath.Join(dir, "foreign")
	write(t, foreign, []byte("foreign"))
	check := func(path string, use func()) {
		t.Helper()
		if err := os.Symlink(foreign, path); err != nil {
			t.Fatal(err)
		}
		use()
		if content, err := os.ReadFile(foreign); err != nil || string(content) != "foreign" {
			t.Errorf("%s: the file has the content %.20q, %v", path, content, err)
		}
	}
	w, _ := mustOpen(t, dir, 0)
	saves(state(1, 0), []*raftpb.Entry{entry(1, nil)})(t, w)
	check(filepath.Join(dir, "snap", "0000000000000001-0000000000000001.snap"), func() { takes(1, 1)(t, w) })
	saves(state(1, 1), []*raftpb.Entry{entry(2, bytes.Repeat([]byte{1}, 4096))})(t, w)
	mustClose(t, w)
	path, content, used := lastSegment(t, dir)
	write(t, path, content[:used-2048])
	check(path+".broken", func() {
		w, _ := mustOpen(t, dir, 1)
		mustClose(t, w)
	})
}

// TestTornCopyIsSmall checks that the copy of a torn segment takes no space for its unused part.
func TestTornCopyIsSmall(t *testing.T) {
	dir := t.TempDir()
	w, _ := mustOpen(t, dir, 0)
	saves(state(1, 0), []*raftpb.Entry{entry(1, nil), entry(2, bytes.Repeat([]byte{1}, 4096))})(t, w)
	mustClose(t, w)
	path, content, used := lastSegment(t, dir)
	clear(content[used-2048:])
	write(t, path, content)
	w, _ = mustOpen(t, dir, 0)
	mustClose(t, w)
	kept, err := os.ReadFile(path + ".broken")
	if err != nil || !bytes.Equal(kept, bytes.TrimRight(content, "\x00")) {
		t.Errorf("the copy has %d bytes, and the segment %d before its unused part: %v", len(kept), used-2048, err)
	}
}

// After a crash, a half-written file for the next segment is not reused.
func TestHalfBegunSegment(t *testing.T) {
	smallSegments(t, 4000)
	dir := t.TempDir()
	w, _ := mustOpen(t, dir, 0)
	want := fill(t, w, rand.New(rand.NewPCG(11, 0)), 1, 3)
	mustClose(t, w)
	for _, name := range []string{"0.tmp", "1.tmp"} {
		write(t, filepath.Join(dir, "wal", name), bytes.Repeat([]byte("stale"), 1000))
	}
	w, _ = mustOpen(t, dir, 0)
	next := uint64(len(want) + 1)
	want = append(want, fill(t, w, rand.New(rand.NewPCG(11, 1)), next, 20)...)
	mustClose(t, w)
	w, rec := mustOpen(t, dir, 0)
	if err := begins(entriesIn(t, rec), want); err != nil {
		t.Error(err)
	}
	mustClose(t, w)
}

// TestLogOnADiskOfItsOwn creates logs in directories that can't be replaced. They hold what a new file system has, and
// what a killed call has left.
func TestLogOnADiskOfItsOwn(t *testing.T) {
	smallSegments(t, 200) // less than the first entries
	create := func(t *testing.T, dir string) {
		if err := errors.Join(os.Mkdir(filepath.Join(dir, "lost+found"), 0o700), os.MkdirAll(filepath.Join(dir, Unfinished, "wal.tmp"), 0o700)); err != nil {
			t.Fatal(err)
		}
		w := newWAL(t.TempDir())
		w.opts.WALDir = dir
		want := entriesOf(1, 1, 20)
		if err := w.Create(testIdentity, want); err != nil {
			t.Fatal(err)
		}
		rec, err := w.Open(testIdentity, 0)
		if err != nil {
			t.Fatal(err)
		}
		mustClose(t, w)
		if err := begins(entriesIn(t, rec), want); err != nil || rec.HardState.GetCommit() != 20 {
			t.Errorf("%v, state %v", err, rec.HardState)
		}
	}
	t.Run("linked", func(t *testing.T) {
		disk, link := t.TempDir(), filepath.Join(t.TempDir(), "wal")
		if err := os.Symlink(disk, link); err != nil {
			t.Fatal(err)
		}
		create(t, link)
		files, err := os.ReadDir(disk)
		if err != nil || len(files) != 2 || files[1].Name() != "lost+found" {
			t.Errorf("it holds %v, %v, want the segment and lost+found", files, err)
		}
	})
	t.Run("mounted", func(t *testing.T) { create(t, tinyDisk(t, "1m")) })
}

// A directory with other files does not count as an empty log, because they may be the rest of one.
func TestForeignDirectory(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "wal"), 0o700); err != nil {
		t.Fatal(err)
	}
	thesis := filepath.Join(dir, "wal", "thesis.tex")
	write(t, thesis, []byte("years of work"))
	if err := newWAL(dir).Create(testIdentity, nil); err == nil {
		t.Error("a directory with other files was taken")
	}
	if b, err := os.ReadFile(thesis); err != nil || string(b) != "years of work" {
		t.Errorf("%q, %v", b, err)
	}
}
