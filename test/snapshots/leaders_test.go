// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshots

import (
	"testing"

	"keelson.io/keelson/test/harness"
)

// lead moves the leadership to a member.
func (s *shipping) lead(m *harness.Server) {
	s.Helper()
	status, err := m.Client(s.T).Status(s.Context(), m.Endpoint())
	must(s.T, err)
	eventually(s.T, m.Name()+" leads", func() bool {
		_, err := s.leader().Client(s.T).MoveLeader(s.Context(), status.Header.MemberId)
		return err == nil
	})
}

// TestUpgradedMemberContinuesTimeline lets a member lead that ran etcd when the timeline began.
func TestUpgradedMemberContinuesTimeline(t *testing.T) {
	t.Parallel()
	s := newShipping(t)
	kinds := []harness.Kind{harness.Keelson, harness.Keelson, harness.Etcd}
	s.members = harness.StartMixed(t, kinds, harness.Options{Args: quickElections}, nil)
	own, old := s.members[0], s.members[2]
	own.Stop()
	own.WithArgs(s.args...).Restart()
	s.lead(own)
	first := s.after(nil)
	s.await(first, s.put(old, 0))
	old.Stop()
	old.Become(harness.Keelson).WithArgs(s.args...).Restart()
	s.lead(old)
	s.await(first, s.put(old, 0))
	if ids := s.survey().Files.Timelines(); len(ids) != 1 {
		t.Errorf("the timelines are %v", ids)
	}
}
