// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package health

import (
	"math/rand/v2"
	"testing"
	"time"
)

const second = time.Second

var usual = Timeouts{Election: second, Request: 7 * second}

func TestJudge(t *testing.T) {
	var (
		quick   = Others{Voters: 2, Asked: true, Answered: 2, Reached: 2, Roomy: 2, Report: Report{Well: true, Quick: true}}
		oneDown = Others{Voters: 2, Asked: true, Answered: 1, Reached: 1, Roomy: 1, Report: quick.Report}
		slow    = Others{Voters: 2, Asked: true, Reached: 2, Report: Report{Well: true}}
		sick    = Others{Voters: 2, Asked: true, Reached: 2, Answered: 2}
		silent  = Others{Voters: 2, Asked: true}
		narrow  = Others{Voters: 2, Asked: true, Answered: 2, Report: quick.Report}
		serves  = func(c Cause) Verdict { return Verdict{Cause: c, Unready: true} }
		refuses = func(c Cause) Verdict { return Verdict{Cause: c, Unready: true, Refuses: true} }
	)
	for name, test := range map[string]struct {
		facts Facts
		want  Verdict
	}{
		"idle":                       {Facts{}, Verdict{}},
		"a slow sync":                {Facts{Waits: Waits{Sync: 2 * second}, Others: quick}, Verdict{}},
		"a hung sync":                {Facts{Waits: Waits{Sync: 3 * second}, Others: quick}, refuses(Sync)},
		"all are slow":               {Facts{Waits: Waits{Sync: 6 * second}, Others: slow}, Verdict{}},
		"hung beside slow ones":      {Facts{Waits: Waits{Sync: 7 * second}, Others: slow}, refuses(Sync)},
		"all hang":                   {Facts{Waits: Waits{Sync: time.Hour}, Others: sick}, serves(Sync)},
		"the only member hangs":      {Facts{Waits: Waits{Sync: 7 * second}}, serves(Sync)},
		"a large batch":              {Facts{Waits: Waits{Apply: 6 * second}, Others: quick}, Verdict{}},
		"a hung store":               {Facts{Waits: Waits{Apply: 7 * second}, Others: quick}, refuses(Apply)},
		"the only disk is full":      {Facts{Waits: Waits{Sync: time.Hour}, DiskFull: true}, Verdict{}},
		"one disk is full":           {Facts{Waits: Waits{Sync: time.Hour}, DiskFull: true, Others: quick}, refuses(Sync)},
		"below the reserve":          {Facts{DiskFull: true, Calm: time.Hour, Others: quick}, Verdict{HandsOver: true}},
		"full, and needed":           {Facts{DiskFull: true, Calm: time.Hour, Others: oneDown}, Verdict{}},
		"full, and it still applies": {Facts{DiskFull: true, Unwritable: true, Others: quick}, Verdict{}},
		"full, and entries wait":     {Facts{Waits: Waits{Apply: second / 2}, DiskFull: true, Unwritable: true, Others: quick}, refuses(Apply)},
		"slow, and needed":           {Facts{Waits: Waits{Sync: 4 * second}, Others: oneDown}, Verdict{}},
		"a corrupt leader":           {Facts{Corrupt: true, Calm: time.Hour, Others: oneDown}, Verdict{Cause: Corrupt, Unready: true, Withholds: true, HandsOver: true}},
		"corrupt, slow and needed":   {Facts{Corrupt: true, Others: oneDown}, Verdict{Cause: Corrupt, Unready: true, Withholds: true}},
		"an election":                {Facts{Leaderless: 2 * second, Others: sick}, Verdict{}},
		"a long election":            {Facts{Leaderless: 9 * second, Others: sick}, Verdict{Cause: NoLeader, Unready: true, Leaderless: true}},
		"a partition":                {Facts{Leaderless: 3 * second, Others: silent}, Verdict{Cause: NoLeader, Unready: true, Leaderless: true, Refuses: true}},
		"its followers hang":         {Facts{Waits: Waits{Replication: time.Hour}, Others: sick}, serves(Replication)},
		"its entries are lost":       {Facts{Waits: Waits{Replication: 3 * second}, Others: narrow}, Verdict{Cause: Replication, Unready: true, Refuses: true, Resigns: true}},
		"one large packet is late":   {Facts{MissesVoter: true, SmallPackets: second, Others: narrow}, Verdict{}},
		"forwarded ones are lost":    {Facts{MissesVoter: true, SmallPackets: 3 * second, Others: narrow}, Verdict{Cause: Replication, Unready: true, Refuses: true, Resigns: true}},
		"a follower is down":         {Facts{MissesVoter: true, Others: oneDown}, Verdict{}},
		"nobody else could lead":     {Facts{MissesVoter: true, SmallPackets: 3 * second, Others: Others{Voters: 2, Asked: true, Answered: 1, Report: quick.Report}}, Verdict{}},
		"only small packets again":   {Facts{Refused: true, Others: narrow}, refuses(Replication)},
		"half of a survey":           {Facts{Refused: true, AwaitsRead: true, Waits: Waits{Replication: 4 * second}, Others: sick}, refuses(Replication)},
		"only the leader is near":    {Facts{Refused: true, Others: Others{Voters: 4, Asked: true, Answered: 1, Reached: 1, Report: quick.Report}}, Verdict{}},
		"it catches up":              {Facts{Refused: true, AwaitsRead: true, Others: quick}, refuses(Replication)},
		"well again":                 {Facts{Refused: true, Others: quick}, Verdict{}},
		"corrupt":                    {Facts{Corrupt: true, Others: slow}, Verdict{Cause: Corrupt, Unready: true, Withholds: true}},
		"corrupt, and the last":      {Facts{Corrupt: true, Others: silent}, Verdict{Cause: Corrupt}},
		"corrupt and alone":          {Facts{Corrupt: true}, Verdict{Cause: Corrupt}},
	} {
		test.facts.Timeouts = usual
		test.want.Others = test.facts.Others
		test.want.Report.Room = !test.facts.DiskFull
		if got := Judge(test.facts); got != test.want {
			t.Errorf("%s: %+v, want %+v", name, got, test.want)
		}
	}
}

// TestLimits checks on random facts what no verdict may do.
func TestLimits(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	wait := func() time.Duration { return time.Duration(max(random.IntN(20)-10, 0)) * second }
	coin := func() bool { return random.IntN(2) == 0 }
	for range 20_000 {
		f := Facts{
			Timeouts: usual, Waits: Waits{wait(), wait(), wait()}, Leaderless: wait(), Calm: wait(),
			MissesVoter: coin(), Serves: coin(), Corrupt: coin(), DiskFull: coin(), Refused: coin(), AwaitsRead: coin(), Unwritable: coin(),
		}
		f.DiskFull = f.DiskFull || f.Unwritable
		if voters := random.IntN(5); voters > 0 {
			well := coin()
			f.Others = Others{voters, true, random.IntN(voters + 1), random.IntN(voters + 1), random.IntN(voters + 1), Report{Well: well, Quick: well && coin()}}
		}
		if f.Others.OnlySmallPackets() {
			f.SmallPackets = wait()
		}
		v := Judge(f)
		acts := v.Unready || v.SendsAway() || v.Resigns
		for rule, broken := range map[string]bool{
			"an only member sends nobody away":       f.Others.Voters == 0 && v.SendsAway(),
			"sound rows stay unless another is well": v.Withholds && !f.Others.Well,
			"a member that is well does nothing":     v.Cause == Well && acts,
			"a sick member invites nobody":           v.Cause != Well && v.Report.Well,
			"a sick member has asked the others":     v.Cause != Well && !f.InDoubt(),
			"the others can elect a leader":          v.Resigns && 2*f.Others.Answered <= f.Others.Voters+1,
		} {
			if broken {
				t.Fatalf("%s: %+v gives %+v", rule, f, v)
			}
		}
	}
}

func TestHungStoreOfNeededLeader(t *testing.T) {
	for lastSync, want := range map[time.Duration]bool{0: true, 2 * second: false} {
		if got := (Leader{Timeouts: usual, Waits: Waits{Apply: time.Hour}, LastSync: lastSync}).HandsOver(); got != want {
			t.Errorf("with syncs of %v, it hands over: %v", lastSync, got)
		}
	}
}
