// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package spare

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/storage/wal"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/sqlstore"
)

func (f *fixture) join(members ...sqlstore.Member) {
	for _, m := range members {
		f.index++
		f.must(f.Store.ApplyMembership(f.index, 2, sqlstore.MembershipChange{Put: &m}))
	}
}

// newSecond returns the second of two voters, with one spare snapshot.
func newSecond(t *testing.T) *fixture {
	f := newFixture(t)
	f.join(sqlstore.Member{ID: 2})
	f.Origin.MemberID = 2
	f.after(0, 1, 0)
	f.after(minTurn, 2, 0)
	f.after(settleTime, 1, 0)
	return f
}

// wantsTurn wants the next snapshot after a wait, and no earlier.
func (f *fixture) wantsTurn(wait time.Duration, snapshots, purged int) {
	f.t.Helper()
	if wait > 0 {
		f.after(0, snapshots, purged)
		f.after(wait-time.Second, snapshots, purged)
	}
	f.after(time.Second, snapshots+1, purged)
}

func TestOrderOfTurns(t *testing.T) {
	for place, id := range []archive.ID{1, 3, 4, 5, 2} {
		f := newFixture(t)
		f.join(sqlstore.Member{ID: 2, IsLearner: true}, sqlstore.Member{ID: 3}, sqlstore.Member{ID: 4}, sqlstore.Member{ID: 5})
		f.Origin.MemberID = id
		f.wantsTurn(time.Duration(place)*minTurn, 1, 0)
	}
}

func TestEachReasonWaitsForTurn(t *testing.T) {
	f := newSecond(t)
	f.clock.Advance(renewAge)
	f.wantsTurn(minTurn, 1, 0)
	f.after(settleTime, 1, 0)

	f.purge()
	f.wantsTurn(minTurn, 1, 1)
	f.after(settleTime, 1, 0)

	f.stop()
	f.start()
	f.Origin.MemberID = 2
	f.wantsTurn(minTurn, 1, 0)

	f.must(f.dir.RemoveSpare())
	f.wantsTurn(minTurn, 0, 0)
}

func TestWaitBeginsWithQuorum(t *testing.T) {
	f := newSecond(t)
	catchUp := f.CatchUp
	f.CatchUp = func(context.Context) error { return context.DeadlineExceeded }
	f.purge()
	f.after(0, 1, 1)
	f.clock.Advance(time.Hour)
	f.CatchUp = catchUp
	f.wantsTurn(minTurn, 1, 1)
}

func TestNoWaitThatRisksSnapshot(t *testing.T) {
	for name, risk := range map[string]func(f *fixture) (purged int){
		"age": func(f *fixture) int {
			f.clock.Advance(MaxAge)
			return 0
		},
		"segments": func(f *fixture) int {
			for range maxPurged - 1 {
				f.purge()
			}
			return maxPurged - 1
		},
		"space": func(f *fixture) int {
			f.purge()
			f.free = f.ReserveBytes + uint64(roomToAdd(f.Store.Stats().DB.TotalBytes)+wal.SegmentSizeBytes)
			return 1
		},
		"snapshot from the leader": func(f *fixture) int {
			received := filepath.Join(f.dir.Snap(), "received")
			f.must(f.snapshots[0].Fetch(f.t.Context(), f.place(f.dir.Spare()), received))
			f.must(f.Store.Restore(f.t.Context(), received))
			return 0
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newSecond(t)
			f.after(0, 2, risk(f))
		})
	}
}

func TestKeptWALMayReachSizeOfStore(t *testing.T) {
	f := newFixture(t)
	for _, test := range []struct {
		store  int64 // in segments
		purged int
		isDue  bool
	}{{0, 0, false}, {0, 1, true}, {3, 3, false}, {3, 4, true}, {100, maxPurged/2 - 1, false}, {100, maxPurged / 2, true}} {
		if f.isDue(test.store*wal.SegmentSizeBytes+1, test.purged) != test.isDue {
			t.Errorf("%+v: the result is the opposite", test)
		}
	}
	size := 3 * wal.SegmentSizeBytes
	f.free = f.ReserveBytes + uint64(roomToAdd(size))
	if !f.isDue(size, 1) {
		t.Error("the kept WAL may take the room for the next snapshot")
	}
}
