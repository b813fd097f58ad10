// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/sqlstore/wire"
)

func stampAt(index uint64, after time.Duration) stamp {
	return stamp{Edge: walarchive.Edge{Index: index, Time: minute(1).Add(after)}}
}

// The stamps of one second are merged to save memory, which must not change the entry that a time means.
func TestStampsThatAreNotMerged(t *testing.T) {
	for name, test := range map[string]struct {
		change func(last, next *stamp)
		want   int
	}{
		"nothing to keep":          {func(_, _ *stamp) {}, 2},
		"a revision":               {func(last, _ *stamp) { last.Revision = 5 }, 3},
		"unread entries":           {func(last, _ *stamp) { last.unread = walarchive.ErrGap }, 3},
		"another period":           {func(_, next *stamp) { next.period = new(walarchive.Period) }, 3},
		"the time is between them": {func(_, next *stamp) { next.Time = next.Time.Add(600 * time.Millisecond) }, 3},
	} {
		last, next := stampAt(2, 0), stampAt(3, 0)
		test.change(&last, &next)
		s := stamper{at: minute(1).Add(500 * time.Millisecond), stamps: []stamp{{}, last}}
		s.add(next)
		if len(s.stamps) != test.want {
			t.Errorf("%s: got %d stamps, want %d", name, len(s.stamps), test.want)
		}
	}
}

func TestMergedStampRemembersWritesWithoutATime(t *testing.T) {
	s := stamper{stamps: []stamp{{}}, untimed: true}
	s.add(stampAt(2, 0))
	s.add(stampAt(3, 0))
	if !s.stamps[1].untimed {
		t.Errorf("got %+v", s.stamps)
	}
}

// Only a file can be stored a little late. Any other step back in time is evidence of a wrong clock, and must remain.
func TestOnlyALateFileIsMovedBack(t *testing.T) {
	for name, test := range map[string]struct {
		ofFile     bool
		late, want time.Duration
	}{
		"a late file":      {true, maxDisorder, 0},
		"a very late file": {true, 2 * maxDisorder, 2 * maxDisorder},
		"an entry":         {false, maxDisorder, maxDisorder},
	} {
		last := stampAt(2, test.late)
		last.ofFile = test.ofFile
		s := stamper{stamps: []stamp{last}}
		s.add(stampAt(3, 0))
		if got := s.stamps[0].Time.Sub(minute(1)); got != test.want {
			t.Errorf("%s: the stamp is %s late, want %s", name, got, test.want)
		}
	}
}

func TestEarlierEntryDoesNotGetTheRevisionOfItsFile(t *testing.T) {
	s := stampAt(19, 0)
	s.noteRevision(&timelineFrom(t, archivedHistory).Files[0])
	if s.Revision != 0 {
		t.Errorf("entry 19 has the revision %d of entry 20", s.Revision)
	}
}

// The data of a configuration change is another message, whose bytes may look like a time.
func TestOnlyRequestsHaveATime(t *testing.T) {
	data := wire.AppendInternal(nil, wire.EntryHeader{ID: 1, Time: 1000}, wire.KindPut, nil)
	for kind, want := range map[raftpb.EntryType]time.Time{raftpb.EntryNormal: time.UnixMilli(1000), raftpb.EntryConfChange: {}} {
		if got := EntryTime(&raftpb.Entry{Type: kind.Enum(), Data: data}); !got.Equal(want) {
			t.Errorf("%s: got %s, want %s", kind, got, want)
		}
	}
}

// Any of the entries that can't be read may be the one that a time means.
func TestEntriesThatCannotBeRead(t *testing.T) {
	place, err := archive.Location{Dir: t.TempDir()}.Open(t.Context(), clockwork.NewRealClock())
	if err != nil {
		t.Fatal(err)
	}
	log := walarchive.In(place)
	period := timelineFrom(t, archivedHistory).periods[0]
	s := stamper{log: log, at: minute(150)}
	if err := s.addPeriod(t.Context(), period); err != nil || s.stamps[len(s.stamps)-1].unread == nil {
		t.Errorf("a missing file: got %+v and %v", s.stamps, err)
	}
}
