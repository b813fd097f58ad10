// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"fmt"
	"slices"
	"time"

	"keelson.io/keelson/etcdapi/autojoin"
)

// These checkers judge the decisions of --auto-join by what the world knows, not by what the deciding member was told.

// Times of the checkers. They leave room for clocks that are a quarter too fast or too slow.
const (
	answersWithin = 500 * time.Millisecond // a member that was heard within this time answers
	silentAfter   = 3 * time.Second        // one that was not heard within this time does not
	learnsAtLeast = 8 * time.Second
	faultsEcho    = 5 * time.Second   // after the last fault, until its messages have arrived and all machines run
	healTime      = 120 * time.Second // for all joins, one after the other
)

// checkFounding checks that a founder starts the one cluster of the world.
func (f *fleet) checkFounding(h *host) {
	switch id := f.founderID(h.name); {
	case h.clusterID != clusterID || h.damage != nil || h.setAside:
		f.world.failf("second cluster: %s founds one with other founders, or over damaged data", h.url)
	case f.spent[id]:
		f.world.failf("second cluster: %s founds as n%d, which has seen an election and lost its log", h.url, id)
	}
}

// checkID checks that no two directories have one id.
func (f *fleet) checkID(h *host) {
	if other := f.logs[h.node.id]; other != nil && !other.gone {
		f.world.failf("invariant 1: %s starts as n%d, whose directory is on %s", h.url, other.id, other.host.url)
	}
}

// checkChange checks a change that a leader is about to propose for a request.
func (f *fleet) checkChange(leader *host, r autojoin.Request, step autojoin.Step) {
	w := f.world
	id := step.ID
	heardWithin := func(id uint64, d time.Duration) bool {
		if id == leader.node.id {
			return true
		}
		at, heard := leader.process.heard[id]
		return heard && w.now-at <= d
	}
	voters := slices.Clone(leader.node.conf.GetVoters())
	switch step.Do {
	case autojoin.Add:
		if r.Name == personsName {
			w.failf("never: the learner of a person comes back as one that will vote")
		}
		return
	case autojoin.Remove:
		switch {
		case f.added[id].Name != r.Name:
			w.failf("never: n%d is removed, and no process of its name has asked", id)
		case heardWithin(id, answersWithin):
			w.failf("never: n%d is replaced while it answers", id)
		}
		if w.now > w.plan.length+faultsEcho {
			if f.replaced[r.Name] {
				w.failf("never: machines with the name %s replace each other in turn", r.Name)
			}
			f.replaced[r.Name] = true
		}
		if n := f.logs[id]; n != nil && !n.gone && n.host.hasLog() {
			w.note(id, "twin replaced", "")
		}
		if !slices.Contains(voters, id) {
			return
		}
		voters = slices.DeleteFunc(voters, func(v uint64) bool { return v == id })
	case autojoin.Promote:
		switch n := f.logs[id]; {
		case id == personsID:
			w.failf("never: the learner of a person is promoted")
		case n == nil || w.now-f.began[id] < learnsAtLeast || !heardWithin(id, silentAfter):
			w.failf("never: n%d is promoted before it has been healthy for %v", id, autojoin.HealthyTime)
		}
		voters = append(voters, id)
	}
	if !most(voters, func(id uint64) bool { return heardWithin(id, silentAfter) }) {
		w.failf("never: to %s n%d costs the quorum: most of %d are silent", step.Do, id, voters)
	}
}

// awaitHealing lets the world run without faults until each name has a voter. It returns false if that does not come
// about, which is a failure unless the faults have left no quorum with data.
func (f *fleet) awaitHealing() bool {
	w := f.world
	f.repairAddresses()
	w.runUntil(w.now+faultsEcho, func() bool { return false })
	written := w.acknowledged
	for limit := w.now + healTime; w.failure == nil; {
		f.repairAddresses()
		switch missing := f.missing(); {
		case missing == "":
			w.note(0, "healed", "")
			return true
		case w.now > w.plan.length+3*faultsEcho && w.acknowledged == written && !f.quorumHasData(nil):
			w.note(0, "quorum lost", "")
			return false
		case w.now > limit:
			w.failf("liveness: %v after the last fault, %s", healTime, missing)
		}
		w.runUntil(w.now+time.Second, func() bool { return false })
	}
	return false
}

// repairAddresses ends the fault that the URL of a member leads to its twin. A URL without a member leads to a machine
// that can still become one.
func (f *fleet) repairAddresses() {
	k := f.world.history.oracle
	for _, h := range f.hosts {
		isMember := h.hasLog() && k.Members[h.node.id]
		if f.isOut(f.addresses[h.url]) || isMember {
			f.addresses[h.url] = h
		}
	}
}

// isOut says whether a host has the directory of a removed member. It stays out until a person clears that.
func (f *fleet) isOut(h *host) bool {
	return h.node.incarnation > 0 && f.world.history.oracle.Removed[h.node.id]
}

// missing says why the cluster is not whole, "" if it is.
func (f *fleet) missing() string {
	k := f.world.history.oracle
	voters := make(map[string]int)
	for _, h := range f.hosts {
		if n := h.node; n.up && k.Members[n.id] && !k.Learners[n.id] {
			voters[h.name]++
		}
	}
	for _, h := range f.hosts {
		if h.name == personsName {
			continue
		}
		absent := voters[h.name] == 0 && !f.isOut(h)
		if absent || voters[h.name] > 1 {
			return fmt.Sprintf("%d voters with the name %s run", voters[h.name], h.name)
		}
	}
	others := len(k.Members) - len(voters)
	if k.Learners[personsID] {
		others--
	}
	if others > 0 {
		return fmt.Sprintf("%d members are left over", others)
	}
	return ""
}
