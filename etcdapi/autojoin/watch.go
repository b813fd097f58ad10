// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package autojoin

import "time"

// ObserveEvery is how often a member calls Watch.Observe.
const ObserveEvery = 100 * time.Millisecond

// maxLag is the time in which a healthy member has all that was committed. A longer pause between two observations
// also says nothing about the time between them.
const maxLag = 2 * time.Second

// Progress is what raft's leader knows of a member.
type Progress struct {
	ID uint64
	// Match is the last entry on its disk.
	Match uint64
	// Active says that it has answered within about an election timeout.
	Active bool
}

// Watch remembers for how long the members have been silent or healthy, in one term of this leader. The zero value is
// ready for use.
type Watch struct {
	term          uint64
	now           time.Time
	members       map[uint64]watched
	leaver        uint64    // see Leader.Leave
	leaveDeadline time.Time // when its time ends
}

type watched struct {
	active       bool
	lastHeard    time.Time // or when the watch began
	goal         uint64    // the commit index at goalSetAt
	goalSetAt    time.Time
	healthySince time.Time // since when it reaches each goal in time; zero if it does not
}

// Observe notes the progress of all members, with the leader's. progress is empty on a member that does not lead.
func (w *Watch) Observe(now time.Time, term, commit uint64, progress []Progress) {
	before := w.members
	if term != w.term || now.Sub(w.now) > maxLag {
		before = nil
	}
	w.term = term
	w.now = now
	w.members = make(map[uint64]watched, len(progress))
	for _, p := range progress {
		m, known := before[p.ID]
		if !known {
			m = watched{lastHeard: now, goal: commit, goalSetAt: now}
		}
		m.active = p.Active
		if m.active {
			m.lastHeard = now
		}
		late := now.Sub(m.goalSetAt) > maxLag
		switch {
		case !p.Active || late:
			m.healthySince = time.Time{}
			m.goal = commit
			m.goalSetAt = now
		case p.Match >= m.goal:
			m.goal = commit
			m.goalSetAt = now
			if m.healthySince.IsZero() {
				m.healthySince = now
			}
		}
		w.members[p.ID] = m
	}
}

func (w *Watch) isActive(id uint64) bool { return w.members[id].active }

func (w *Watch) silentFor(id uint64) time.Duration {
	if m, known := w.members[id]; known {
		return w.now.Sub(m.lastHeard)
	}
	return 0
}

func (w *Watch) healthyFor(id uint64) time.Duration {
	if m := w.members[id]; !m.healthySince.IsZero() {
		return w.now.Sub(m.healthySince)
	}
	return 0
}
