// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshots

import (
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"keelson.io/keelson/test/harness"
)

// TestLeaderThatLacksTheLastFile lets a member lead whose own log begins within the last stored file, because it has
// caught up by a snapshot. It has all later entries, so the WAL archive goes on without a gap.
func TestLeaderThatLacksTheLastFile(t *testing.T) {
	t.Parallel()
	for name, dies := range map[string]bool{"the leader dies": true, "the leader hands over": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var shut atomic.Bool
			var denied atomic.Int32
			s := startGated(t, func(w http.ResponseWriter, r *http.Request, server http.Handler) {
				if shut.Load() && r.Method == http.MethodPut {
					denied.Add(1)
					deny(w, "AccessDenied")
				} else {
					server.ServeHTTP(w, r)
				}
			})
			s.bootstrap(3, s.gate, "--snapshot-catchup-entries=5")
			first := s.after(nil)
			leader := s.leader()
			followers := slices.DeleteFunc(slices.Clone(s.members), func(m *harness.Server) bool { return m == leader })
			late, other := followers[0], followers[1]
			s.intervals(1)

			shut.Store(true) // so that one file has entries from both sides of the member's snapshot
			lacked := s.catchUpBySnapshot(late, leader)
			other.Kill() // it misses a write, and so cannot win an election
			values := []string{s.put(late, 0)}
			before := denied.Load() // an attempt that began before the write would leave it to a file of its own
			eventually(t, "an attempt after the write", func() bool { return denied.Load() > before+1 })
			shut.Store(false)
			s.await(first, values...)
			if end := s.survey().Files.End(); end.First() > lacked {
				t.Fatalf("the last file, %s, begins after entry %d", end, lacked)
			}

			if dies {
				leader.Kill()
				other.Restart()
			} else {
				s.lead(late)
			}
			eventually(t, "the late member leads", func() bool { return s.leader() == late })
			values = append(values, s.put(late, 0))
			eventually(t, "the new leader stores a file", func() bool { return s.survey().Files.End().Revision > int64(s.puts) })
			s.await(first, values...)
			s.quiet()
			for _, m := range s.members {
				m.Kill() // a leader that stops waits for a successor
			}
		})
	}
}

// catchUpBySnapshot keeps a member away until it needs a snapshot. It returns the last entry that it has missed.
func (s *shipping) catchUpBySnapshot(late, leader *harness.Server) uint64 {
	s.Helper()
	late.Kill()
	client := leader.Client(s.T)
	for range 400 {
		s.puts++
		_, err := client.Put(s.Context(), "key", "missed")
		must(s.T, err)
	}
	status, err := client.Status(s.Context(), leader.Endpoint())
	must(s.T, err)
	late.WithArgs("--election-timeout=2000").Restart() // a slow machine must not make it lead too early
	eventually(s.T, "the member gets a snapshot", func() bool { return strings.Contains(late.Log(), "restored the state machine") })
	return status.RaftIndex
}
