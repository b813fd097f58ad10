// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sim

import "testing"

// Members with --auto-join heal, and what their worlds are for happens in them.
func TestAutoJoin(t *testing.T) {
	const seeds = 60
	counts := make(map[string]uint64)
	for seed := uint64(1); seed <= seeds; seed++ {
		r := Run(Options{Seed: seed, AutoJoin: true})
		if r.Err != nil {
			t.Errorf("%s: %v\nto see it again: %s -auto-join", r.Plan, r.Err, again(seed))
		}
		for what, n := range r.Counts {
			counts[what] += n
		}
	}
	for _, what := range []string{"found", "loss", "damage", "set aside", "harm in a join", "harm in the founding", "two at once",
		"part", "twin", "twin replaced", "new name", "person's learner", "adopt", "remove", "add", "promote", "restored", "quorum lost"} {
		if counts[what] == 0 {
			t.Errorf("%q never happened", what)
		}
	}
	// A world without a quorum says little about healing.
	if counts["healed"] < seeds*2/3 {
		t.Errorf("only %d of %d worlds have healed", counts["healed"], seeds)
	}
	t.Log(counts)
}

func TestAutoJoinIsReproducible(t *testing.T) {
	for seed := uint64(1); seed <= 3; seed++ {
		o := Options{Seed: seed, AutoJoin: true}
		if first, second := Run(o), Run(o); first.Hash != second.Hash {
			t.Errorf("%s: hash %x, then %x", first.Plan, first.Hash, second.Hash)
		}
	}
}

// Every wrong decision is caught, by the checker of the rule that it breaks.
func TestAutoJoinPlantedBugs(t *testing.T) {
	cases := map[Bug][]string{
		bugSilentIsEmpty:  {"second cluster"},
		bugVotedIsUnused:  {"second cluster"},
		bugReplacesLiving: {"while it answers"},
		bugRemovesSilent:  {"no process of its name"},
		bugPromotesAny:    {"learner of a person"},
		bugPromotesEarly:  {"before it has been healthy"},
		bugNeverAdds:      {"liveness"},
	}
	for bug := bugEnd; bug < joinBugEnd; bug++ {
		t.Run(bug.String(), func(t *testing.T) { plant(t, Options{Bug: bug, AutoJoin: true}, 30, cases[bug]...) })
	}
}
