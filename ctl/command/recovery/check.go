// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package recovery

import (
	"fmt"
	"slices"
)

// checkMembers returns why this member must not continue alone, or nil.
func checkMembers(members []*member) error {
	find := func(is func(*member) bool) *member {
		if i := slices.IndexFunc(members, is); i >= 0 {
			return members[i]
		}
		return nil
	}
	in := func(s state) *member { return find(func(m *member) bool { return m.State == s }) }
	if m := in(stateHasLeader); m != nil {
		return fmt.Errorf("the cluster has its quorum, because member %s has a leader. Start this member, or replace it. "+
			"If you want this member's data to replace the cluster's data, stop all other members first", m)
	}
	var voters, alive int
	for _, m := range members {
		if m.Learner {
			continue
		}
		voters++
		if m.State == stateSelf || m.State == stateNoLeader {
			alive++
		}
	}
	if alive > voters/2 && len(members) > 1 {
		return fmt.Errorf("the cluster has not lost quorum. %d of %d voters have their data, including this member. "+
			"Start this member instead of recovering it", alive, voters)
	}
	if m := in(stateStarting); m != nil {
		return fmt.Errorf("member %s is starting, and may have a newer WAL than this member. Retry in a moment", m)
	}
	if m := in(stateUnknown); m != nil {
		return fmt.Errorf("member %s accepts connections, but can't be queried: %s. It may be part of a quorum, "+
			"or have a newer WAL than this member. Pass the --peer-cert-file, "+
			"--peer-key-file and --peer-trusted-ca-file that this member uses, or stop %[1]s", m, m.Error)
	}
	if m := find(func(m *member) bool { return m.State == stateNoLeader && m.Last == nil }); m != nil {
		return fmt.Errorf("member %s is running, but does not report its last WAL entry (%s). "+
			"Stop that member, and run this command on its node with --dry-run to see the entry", m, m.Error)
	}
	newest := in(stateSelf)
	for _, m := range members {
		if m.isPreferredTo(newest) {
			newest = m
		}
	}
	switch {
	case newest.State == stateSelf:
		return nil
	case newest.Learner:
		return fmt.Errorf("member %[1]s has a newer WAL, but is a learner and has no vote. "+
			"To keep its writes, stop %[1]s and restore its store with 'keelsonctl snapshot restore'. "+
			"To discard them, stop %[1]s and run this command again", newest)
	}
	return fmt.Errorf("member %[1]s has a newer WAL, with writes that would be lost. "+
		"Stop %[1]s, and run this command on its node instead", newest)
}

// isPreferredTo says whether m should continue rather than other, whose last entry must be known.
func (m *member) isPreferredTo(other *member) bool {
	switch {
	case m.Last == nil:
		return false
	case m.Last.after(other.Last):
		return true
	case other.Last.after(m.Last):
		return false
	}
	// The logs are equal, and only a voter can continue.
	return other.Learner && !m.Learner
}
