// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// scheduleStep is the precision of a schedule.
const scheduleStep = 100 * time.Millisecond

// schedule is what a seed draws. At the end of its period, all faults are repaired.
type schedule struct {
	period time.Duration
	leader int
	faults []timedFault
}

// timedFault gives some members a symptom for a time.
type timedFault struct {
	name        string
	members     []int
	from, until time.Duration
	cause       func(*symptoms)
}

var syncDelays = []time.Duration{
	200 * time.Millisecond, 600 * time.Millisecond, 1200 * time.Millisecond, 1500 * time.Millisecond,
	2 * time.Second, 4 * time.Second, hung, hung,
}

// drawSchedule draws one or two faults. The first one hits the first member, which more clients use than the others.
func drawSchedule(seed int, period time.Duration) schedule {
	random := rand.New(rand.NewPCG(uint64(seed), 0))
	s := schedule{period: period, leader: random.IntN(sickMembers)}
	order := []int{0, 1, 2}
	for range drawOne(random, 1, 2, 2) {
		f := timedFault{until: period}
		f.members = slices.Sorted(slices.Values(order[:drawOne(random, 1, 1, 1, 1, 2, 3)]))
		f.from = drawTime(random, period/4)
		if passes := random.IntN(2) == 0; passes {
			f.until = f.from + period/10 + drawTime(random, period/2)
		}
		s.faults = append(s.faults, f.drawCause(random)...)
		order = random.Perm(sickMembers)
	}
	return s
}

func drawOne[T any](random *rand.Rand, all ...T) T { return all[random.IntN(len(all))] }

func drawTime(random *rand.Rand, below time.Duration) time.Duration {
	return time.Duration(random.Float64() * float64(below)).Truncate(scheduleStep)
}

func (f timedFault) with(name string, cause func(*symptoms)) []timedFault {
	f.name = name
	f.cause = cause
	return []timedFault{f}
}

func (f timedFault) drawCause(random *rand.Rand) []timedFault {
	switch drawOne(random, "down", "down", "paused", "syncs", "syncs", "syncs", "syncs", "nearly full", "full", "partition", "loss", "files") {
	case "down":
		return f.with("down", func(s *symptoms) { s.down = true })
	case "paused":
		return f.with("paused", func(s *symptoms) { s.paused = true })
	case "syncs":
		delay := drawOne(random, syncDelays...)
		name := fmt.Sprint("syncs of ", delay)
		if delay == hung {
			name = "hung syncs"
		}
		return f.with(name, func(s *symptoms) { s.syncDelay = max(s.syncDelay, delay) })
	case "nearly full":
		return f.with("nearly full disk", func(s *symptoms) { s.fill = max(s.fill, nearlyFull) })
	case "full":
		return f.with("full disk", func(s *symptoms) { s.fill = full })
	case "partition":
		return drawOne(random,
			f.losing("partition", packetLoss{to: allPackets, from: allPackets}),
			f.losing("one-way partition", packetLoss{from: allPackets}))
	case "loss":
		percent := drawOne(random, 5, 20)
		some := fmt.Sprint("numgen random mod 100 < ", percent)
		return drawOne(random,
			f.losing(fmt.Sprintf("%d %% of the packets lost", percent), packetLoss{to: some, from: some}),
			f.losing("large packets lost", packetLoss{to: largePackets, from: largePackets}))
	}
	return f.drawFiles(random)
}

func (f timedFault) losing(name string, loss packetLoss) []timedFault {
	return f.with(name, func(s *symptoms) { s.loses = loss })
}

// drawFiles replaces the CA file, the certificate or both, each at a time of its own on each member.
func (f timedFault) drawFiles(random *rand.Rand) (all []timedFault) {
	certificate := f.with("new certificate", func(s *symptoms) { s.files.newCertificate = true })
	bothCAs := f.with("both CAs", func(s *symptoms) { s.files.withNewCA = true })
	newCA := f.with("only the new CA", func(s *symptoms) {
		s.files.withNewCA = true
		s.files.withoutOldCA = true
	})
	steps := drawOne(random, newCA, certificate, slices.Concat(newCA, certificate), slices.Concat(bothCAs, certificate))
	for _, member := range f.members {
		for _, step := range steps {
			step.members = []int{member}
			step.from += drawTime(random, (f.until-f.from)/2)
			all = append(all, step)
		}
	}
	return all
}

// at returns the members' symptoms at a time.
func (s schedule) at(t time.Duration) (all [sickMembers]symptoms) {
	for _, f := range s.faults {
		if t < f.from || t >= f.until {
			continue
		}
		for _, i := range f.members {
			f.cause(&all[i])
		}
	}
	return all
}

// ever says whether something holds of a member and another one at any time.
func (s schedule) ever(holds func(member, other symptoms) bool) bool {
	withEither := func(member, second, third symptoms) bool { return holds(member, second) || holds(member, third) }
	for i := range sickMembers {
		if s.everOf(i, withEither) {
			return true
		}
	}
	return false
}

// everOf says whether something holds of member i and the two others at any time.
func (s schedule) everOf(i int, holds func(member, second, third symptoms) bool) bool {
	for t := time.Duration(0); t < s.period; t += scheduleStep {
		all := s.at(t)
		if holds(all[i], all[(i+1)%sickMembers], all[(i+2)%sickMembers]) {
			return true
		}
	}
	return false
}

// repaired returns the end of the last fault.
func (s schedule) repaired() (end time.Duration) {
	for _, f := range s.faults {
		end = max(end, f.until)
	}
	return end
}

func (s schedule) String() string {
	parts := []string{fmt.Sprintf("m%d leads", s.leader+1)}
	for _, f := range s.faults {
		var names []string
		for _, i := range f.members {
			names = append(names, fmt.Sprint("m", i+1))
		}
		parts = append(parts, fmt.Sprintf("%s: %s from %v to %v", strings.Join(names, ", "), f.name, f.from, f.until))
	}
	return strings.Join(parts, "; ")
}
