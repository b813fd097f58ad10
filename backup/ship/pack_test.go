// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ship

import (
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore/wire"
)

// backlog returns a leader whose segments have n entries of a size. Entry i is of the second i.
func backlog(t testing.TB, n uint64, size int) (*term, target) {
	t.Helper()
	dir := t.TempDir()
	id := disk.Identity{MemberID: 1, ClusterID: 1}
	opts := disk.Options{WALDir: filepath.Join(dir, "wal"), SnapDir: filepath.Join(dir, "snap"), UnsafeNoFsync: true}
	var entries []*raftpb.Entry
	rng := rand.New(rand.NewPCG(1, 1))
	value := make([]byte, size)
	for i := uint64(1); i <= n; i++ {
		for j := range value {
			value[j] = byte('a' + rng.IntN(26))
		}
		data := wire.AppendInternal(nil, wire.EntryHeader{ID: i, Time: int64(i) * 1000}, wire.KindPut, value)
		entries = append(entries, &raftpb.Entry{Index: new(i), Term: new(uint64(1)), Data: data})
	}
	log := disk.New(opts)
	err := log.Create(id, nil)
	if err == nil {
		_, err = log.Open(id, 0)
	}
	if err == nil {
		err = log.Save(&raftpb.HardState{Term: new(uint64(1)), Commit: new(n)}, entries)
	}
	if err == nil {
		err = log.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	now := time.Unix(1e6, 0)
	leader := &term{Shipper: &Shipper{Options: Options{Clock: clockwork.NewFakeClockAt(now), WALDir: opts.WALDir}}, packer: walarchive.NewPacker(nil)}
	leader.moveTo(walarchive.Begin(1, 0))
	return leader, target{time: now, index: n, term: 1, revision: int64(n) + 1}
}

// TestBacklogDoesNotClaimThePresent checks the names of files that come late. If the last one is never stored, the
// others must not say that a restore reaches the present.
func TestBacklogDoesNotClaimThePresent(t *testing.T) {
	leader, to := backlog(t, 3, walarchive.FullBytes/2)
	for _, want := range []struct {
		last     uint64
		revision int64
		time     time.Time
	}{{2, 0, time.Unix(2, 0)}, {3, to.revision, to.time}} {
		if err := leader.pack(to); err != nil {
			t.Fatal(err)
		}
		if f := leader.pending.File; f.Last() != want.last || f.Revision != want.revision || !f.Time.Equal(want.time) {
			t.Errorf("got %s, want %v", &f, want)
		}
		leader.at = leader.pending.After
	}
}

// BenchmarkPack reads, hashes and compresses entries of 1 KiB.
func BenchmarkPack(b *testing.B) {
	const n = 5000
	leader, to := backlog(b, n, 1024)
	b.ReportAllocs()
	for b.Loop() {
		leader.moveTo(leader.at)
		if err := leader.pack(to); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed())/float64(b.N*n), "ns/entry")
}
