// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ship

import (
	"strings"
	"testing"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/metrics"
)

// TestSnapshotIsDue checks each cause of a snapshot, that it wakes the schedule once, and that a snapshot ends it.
func TestSnapshotIsDue(t *testing.T) {
	snapshot := func(version string, index uint64) *archive.Manifest {
		return &archive.Manifest{Timeline: 1, Origin: archive.Origin{KeelsonVersion: version}, Content: archive.Content{RaftIndex: index}}
	}
	for want, cause := range map[string]func(*base){
		"no snapshot":          func(b *base) { b.set(1, nil, nil, 10) },
		"different keelson":    func(b *base) { b.set(1, snapshot("old", 10), nil, 10) },
		"gap":                  func(b *base) { b.filesBegin(12) },
		"--snapshot-log-bytes": func(b *base) { b.add(11, 100) },
	} {
		s := New(Options{Metrics: metrics.NewShipping(nil, nil), Version: "new", SnapshotBytes: 100})
		s.base.set(1, snapshot("new", 10), nil, 10)
		if why := s.Due(); why != "" {
			t.Fatalf("a snapshot is due from the start: %s", why)
		}
		cause(&s.base)
		if why := s.Due(); !strings.Contains(why, want) {
			t.Errorf("the cause is %q, want %q", why, want)
		}
		for i, ask := range []struct{ again, wakes bool }{{false, true}, {false, false}, {true, true}} {
			s.askForSnapshot(ask.again)
			woken := len(s.Wake()) > 0
			if woken {
				<-s.Wake()
			}
			if woken != ask.wakes {
				t.Errorf("%s: request %d wakes the schedule: %v", want, i, woken)
			}
		}
		if s.Stored(snapshot("new", 20)); s.Due() != "" || !s.base.continued() {
			t.Errorf("%s: after a snapshot, the cause is %q", want, s.Due())
		}
	}
}
