// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"bytes"
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
)

// recordWriter is what the appender and the wal package have in common.
type recordWriter interface {
	Save(*raftpb.HardState, []*raftpb.Entry) error
	SaveSnapshot(*walpb.Snapshot) error
}

// writeRecords writes the records of a seed after the entry last, and returns the new last entry.
func writeRecords(t *testing.T, w recordWriter, seed, last uint64) uint64 {
	t.Helper()
	rng := rand.New(rand.NewPCG(29, seed))
	term := 1 + last
	for i := range 60 {
		var entries []*raftpb.Entry
		var hs *raftpb.HardState
		if i == 0 || rng.IntN(4) > 0 {
			term += uint64(rng.IntN(2))
			hs = state(term, last)
		}
		for range rng.IntN(4) {
			last++
			e := &raftpb.Entry{Term: new(term), Index: new(last), Data: make([]byte, rng.IntN(1<<rng.IntN(16)))}
			for j := range e.Data {
				e.Data[j] = byte(rng.Uint32())
			}
			switch rng.IntN(6) {
			case 0:
				e.Data = nil
			case 1:
				e.Type = raftpb.EntryType(rng.IntN(3)).Enum()
			}
			entries = append(entries, e)
		}
		err := w.Save(hs, entries)
		if err == nil && len(entries) > 0 && rng.IntN(10) == 0 {
			err = w.SaveSnapshot(recordOf(snapshotAt(last, term).GetMetadata()))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return last
}

// The same records give the same segments, by name and by content, also after a start.
func TestFilesAreThoseOfEtcd(t *testing.T) {
	smallSegments(t, 32<<10)
	for seed := range uint64(10) {
		own, theirs := t.TempDir(), t.TempDir()
		if err := newWAL(theirs).Create(testIdentity, nil); err != nil {
			t.Fatal(err)
		}
		var last uint64
		for run := range uint64(2) {
			w, _ := mustOpen(t, own, 0)
			writeRecords(t, w.wal, 2*seed+run, last)
			mustClose(t, w)

			etcd, err := wal.Open(zap.NewNop(), filepath.Join(theirs, "wal"), new(walpb.Snapshot))
			if err != nil {
				t.Fatal(err)
			}
			etcd.SetUnsafeNoFsync()
			if _, _, _, err := etcd.ReadAll(); err != nil {
				t.Fatal(err)
			}
			last = writeRecords(t, etcd, 2*seed+run, last)
			if err := etcd.Close(); err != nil {
				t.Fatal(err)
			}
		}
		got, want := filesOf(t, own), filesOf(t, theirs)
		if len(got) != len(want) || len(want) < 3 {
			t.Errorf("seed %d: %d files, etcd has %d", seed, len(got), len(want))
		}
		for name, content := range want {
			if !bytes.Equal(got[name], content) {
				t.Errorf("seed %d: %s differs from etcd's: %d and %d bytes", seed, name, len(got[name]), len(content))
			}
		}
	}
}

func filesOf(t *testing.T, dir string) map[string][]byte {
	t.Helper()
	files, err := os.ReadDir(filepath.Join(dir, "wal"))
	if err != nil {
		t.Fatal(err)
	}
	all := make(map[string][]byte)
	for _, f := range files {
		if all[f.Name()], err = os.ReadFile(filepath.Join(dir, "wal", f.Name())); err != nil {
			t.Fatal(err)
		}
	}
	return all
}

// An etcd can't open the log at any segment while it is written.
func TestNewSegmentsAreLocked(t *testing.T) {
	smallSegments(t, 4<<10)
	dir := t.TempDir()
	w, _ := mustOpen(t, dir, 0)
	defer mustClose(t, w)
	last := writeRecords(t, w.wal, 0, 0)
	if _, err := wal.Open(nil, w.opts.WALDir, &walpb.Snapshot{Index: new(last + 1)}); !errors.Is(err, fileutil.ErrLocked) {
		t.Errorf("etcd opens the last segment: %v", err)
	}
}

func TestEntryIsEncodedWithoutAllocation(t *testing.T) {
	c := newEncoder(io.Discard, 0, 0)
	most := new(uint64(math.MaxUint64))
	e := &raftpb.Entry{Type: raftpb.EntryNormal.Enum(), Term: most, Index: most, Data: make([]byte, 200<<10)}
	if n := testing.AllocsPerRun(10, func() {
		if err := c.entry(e); err != nil {
			t.Fatal(err)
		}
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestSaveCountsInTheMetricsOfEtcd(t *testing.T) {
	smallSegments(t, 32<<10)
	w := newWAL(t.TempDir())
	w.opts.UnsafeNoFsync = false
	mustOpenWAL(t, w, 0)
	defer mustClose(t, w)
	gather := func() map[string]float64 {
		families, err := prometheus.DefaultGatherer.Gather()
		if err != nil {
			t.Fatal(err)
		}
		values := make(map[string]float64)
		for _, f := range families {
			m := f.GetMetric()[0]
			values[f.GetName()] = m.GetGauge().GetValue() + float64(m.GetHistogram().GetSampleCount())
		}
		return values
	}
	before := gather()
	if err := w.Save(state(1, 0), []*raftpb.Entry{entry(1, make([]byte, 1000))}); err != nil {
		t.Fatal(err)
	}
	after := gather()
	for name, least := range map[string]float64{"fsync_duration_seconds": 1, "write_duration_seconds": 1, "write_bytes_total": 1000} {
		if name = "etcd_disk_wal_" + name; after[name]-before[name] < least {
			t.Errorf("%s went from %v to %v", name, before[name], after[name])
		}
	}
}
