// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package recovery

import (
	"strings"
	"testing"
)

// TestCheckMembers has the answers that real members give only for a moment, or after rare faults. Of five voters, this
// member has entry 10 of term 3, and those that a case does not name are unreachable.
func TestCheckMembers(t *testing.T) {
	for name, test := range map[string]struct {
		others  []*member
		refusal string
	}{
		"the same log":          {[]*member{{State: stateNoLeader, Last: &entry{3, 10}}}, ""},
		"longer, but older":     {[]*member{{State: stateNoLeader, Last: &entry{2, 99}}}, ""},
		"shorter, but newer":    {[]*member{{State: stateNoLeader, Last: &entry{4, 5}}}, "has a newer WAL, with writes"},
		"a newer learner":       {[]*member{{State: stateNoLeader, Last: &entry{3, 11}, Learner: true}}, "is a learner and has no vote"},
		"no last entry":         {[]*member{{State: stateNoLeader}}, "does not report its last WAL entry"},
		"starting":              {[]*member{{State: stateStarting}}, "in a moment"},
		"none of them has data": {[]*member{{State: stateEmpty}, {State: stateCorrupt}, {State: stateOtherCluster}}, ""},
		"a voter is as new as the learner": {
			[]*member{{State: stateNoLeader, Last: &entry{3, 11}, Learner: true}, {State: stateNoLeader, Last: &entry{3, 11}}}, "run this command on its node instead",
		},
	} {
		members := append([]*member{{State: stateSelf, Last: &entry{3, 10}}}, test.others...)
		for len(members) < 5 {
			members = append(members, &member{State: stateUnreachable})
		}
		err := checkMembers(members)
		asWanted := err == nil
		if test.refusal != "" {
			asWanted = err != nil && strings.Contains(err.Error(), test.refusal)
		}
		if !asWanted {
			t.Errorf("%s: %v, want %q", name, err, test.refusal)
		}
	}
}
