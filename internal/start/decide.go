// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"fmt"
	"slices"

	"keelson.io/keelson/internal/backup/catalog"
)

// Facts are all that a start depends on.
type Facts struct {
	Settings *Settings
	// Data is what the directory has. It is nil for a member without data.
	Data *Data
	// Peers are the answers to a member with data, and Founders those to one without.
	Peers    []Process
	Founders Founders
	Location Location
}

// Founders is what the members of --initial-cluster say to a member without data.
type Founders struct {
	// Runs says that a cluster exists, and Blank that enough founders have no data.
	Runs, Blank bool
	// Why says what the member waits for.
	Why string
}

// Location is the result of the last look at the backup location. It is zero before the first.
type Location struct {
	Catalog *catalog.Catalog
	Err     error
}

// Action is what a member does.
type Action string

// The actions.
const (
	Wait    Action = "wait"
	Found   Action = "found"
	Join    Action = "join"
	Restore Action = "restore"
	Refuse  Action = "refuse"
	Open    Action = "open"
	Leave   Action = "leave"
)

// Decision is the result of Decide.
type Decision struct {
	Do Action
	Reason
	// Brief says that the member only waits for an answer that will come in a moment.
	Brief bool
	// Objects says that no other founder may found the cluster.
	Objects bool
	// Yields says that the member leaves the place to another cluster, and Behind that it lacks stored writes.
	Yields, Behind bool
}

// Reason says why a member waits or refuses.
type Reason struct {
	// What is the message in the log, Why the cause, and Cure what a person should do. Cure may be empty.
	What string `json:"what"`
	Why  string `json:"why,omitempty"`
	Cure string `json:"cure,omitempty"`
}

// Decide returns what a member does. The package's comment has its table.
func Decide(f *Facts) Decision {
	if f.Data == nil {
		return f.withoutData()
	}
	return f.withData()
}

func (f *Facts) withoutData() Decision {
	s, l := f.Settings, f.Location
	d := Decision{Do: Wait, Reason: Reason{What: "waiting to found or join the cluster", Why: f.Founders.Why}}
	if !s.AutoJoin {
		d.What = "waiting until most founders of the cluster run"
	}
	guarded := s.guardsFounding()
	d.Objects = guarded && (l.Catalog == nil || l.Catalog.Trace() != "")
	switch {
	case f.Founders.Runs:
		d.Do = Join
	case d.Objects && l.Catalog != nil:
		d.Reason = Reason{
			What: "waiting to found or join the cluster", Cure: s.restoreOrFound(l.Catalog),
			Why: fmt.Sprintf("this member has no data, and its backup location has backups: %s has %s", l.Catalog.Place, l.Catalog.Trace()),
		}
		if f.Founders.Blank && len(s.founders()) == 1 {
			d.Do = Refuse
		}
		if d.Do == Refuse && s.OnEmpty == OnEmptyRestore {
			d.Do = Restore
		}
	case d.Objects && l.Err != nil:
		d.Reason = Reason{
			What: "waiting to found or join the cluster", Why: fmt.Sprint("the backup location must show that this cluster is new: ", l.Err),
			Cure: "Make the backup location readable, or create its bucket. If the cluster is new for sure, start once with --snapshot-on-empty-start=found",
		}
	case !f.Founders.Blank:
	case d.Objects:
		d.Why, d.Brief = "the backup location has not answered yet", true
	default:
		d.Do = Found
	}
	return d
}

func (f *Facts) withData() Decision {
	me := &f.Data.Process
	own := slices.DeleteFunc(slices.Clone(f.Peers), func(p Process) bool { return !me.sameCluster(&p) })
	served := me.Served
	for _, p := range own {
		if slices.Contains(p.Removed, me.MemberID) {
			return Decision{Do: Leave}
		}
		if p.Served.After(served) {
			served = p.Served
		}
	}
	if slices.ContainsFunc(own, func(p Process) bool { return p.Serves }) {
		return Decision{Do: Open}
	}
	if d, waits := f.amongRivals(served); waits {
		return d
	}
	c := f.Location.Catalog
	switch {
	case !f.Settings.StoresLog(), c == nil && f.Location.Err != nil:
		return Decision{Do: Open}
	case c == nil:
		return Decision{Do: Wait, Brief: true, Reason: Reason{What: waitingToStart, Why: "the backup location has not answered yet"}}
	}
	if d, waits := f.afterSuccessor(served); waits {
		return d
	}
	ahead := c.Ahead(f.Data.Stored)
	if ahead == nil || served.After(ahead.End().Time) && me.Served.Equal(served) {
		return Decision{Do: Open}
	}
	if me.mayFollow(own) {
		return Decision{Do: Open, Behind: true}
	}
	return Decision{Do: Wait, Behind: true, Reason: f.behind(ahead)}
}

// mayFollow says whether a member that lacks stored writes may start. Raft gives it these writes if a peer has them,
// unless so many members lack them that they can elect one of their own: then disks were set back.
func (me *Process) mayFollow(own []Process) bool {
	current, behind := false, 1
	for _, p := range own {
		switch {
		case p.Learner:
		case p.Phase == Started && !p.Behind:
			current = true
		case p.Phase == Started, p.Phase == Deciding, p.Behind && p.MemberID < me.MemberID:
			behind++
		}
	}
	return me.Learner || current && behind <= me.Voters/2
}
