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
		return fmt.Errorf("the cluster has its quorum: %s has a leader. Start this member, or replace it. "+
			"If the data of this member are to replace those of the cluster, stop all others first", m)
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
		return fmt.Errorf("the quorum is not lost: with this member, %d of %d voters have their data. Start this member", alive, voters)
	}
	if m := in(stateStarting); m != nil {
		return fmt.Errorf("%s is starting, and may have a newer log: repeat the command in a moment", m)
	}
	if m := in(stateUnknown); m != nil {
		return fmt.Errorf("%s accepts connections, and may have a quorum or a newer log, but can't be asked: %s. "+
			"Set --peer-cert-file, --peer-key-file and --peer-trusted-ca-file as the member has them, or stop %[1]s", m, m.Error)
	}
	if m := find(func(m *member) bool { return m.State == stateNoLeader && m.Last == nil }); m != nil {
		return fmt.Errorf("%s runs, but does not tell its last entry (%s). Stop it, and run this command there with --dry-run, which shows the entry", m, m.Error)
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
		return fmt.Errorf("%[1]s has a newer log, but no vote. To keep its writes, stop it and restore its store with 'keelsonctl snapshot restore'. "+
			"To give them up, stop %[1]s and repeat the command", newest)
	}
	return fmt.Errorf("%[1]s has a newer log, with writes that would be lost. Stop %[1]s, and run the command there", newest)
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
